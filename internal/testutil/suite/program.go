package suite

import (
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// RequireProgram returns the path of a program, and skips the test if the program is not installed. Each location is a
// name to look up in PATH, or a pattern for absolute paths. The first location that has the program wins.
//
// Each part of CI installs only its own tools, so CI fails if the test is skipped in every part.
func RequireProgram(t testing.TB, locations ...string) string {
	t.Helper()
	name := filepath.Base(locations[0])
	path, isInstalled := findProgram(locations)
	logDecision(t, name, isInstalled)
	if !isInstalled {
		t.Skipf("%s is not installed: make deps installs it", name)
	}
	return path
}

// findProgram returns the first location that has a program. If a pattern matches several versions, it returns the last.
func findProgram(locations []string) (path string, found bool) {
	for _, location := range locations {
		candidates := []string{location}
		if filepath.IsAbs(location) {
			candidates, _ = filepath.Glob(location) // A malformed pattern matches nothing.
		}
		for _, candidate := range slices.Backward(candidates) {
			if path, err := exec.LookPath(candidate); err == nil {
				return path, true
			}
		}
	}
	return "", false
}
