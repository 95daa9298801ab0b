// Package overlay prepares the -overlay flag of the go command, with which the compiler sees edited copies of source
// files. Tests and benchmarks use it to change the Go runtime without changing any file of Go or of the source tree.
package overlay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// GoSource returns the directory with the source of the standard library that the go command uses.
func GoSource(ctx context.Context) (string, error) {
	env, err := exec.CommandContext(ctx, "go", "env", "GOROOT", "GOMODCACHE").Output()
	if err != nil {
		return "", fmt.Errorf("go env: %w", err)
	}
	goRoot, moduleCache, _ := strings.Cut(strings.TrimSpace(string(env)), "\n")
	if strings.HasPrefix(goRoot, moduleCache+string(filepath.Separator)) {
		return "", errors.New("the go command has downloaded its toolchain, and allows no overlay for that copy; install the version of Go in go.mod")
	}
	return filepath.Join(goRoot, "src"), nil
}

// A Patch adds a file to a package, and edits its other files.
type Patch struct {
	Addition string // the text of the new file, or empty if there is none
	Edits    []Edit
}

// An Edit replaces a text in a file of a package.
type Edit struct {
	File, From, To string
	// Everywhere lets the text occur several times. Otherwise, it must occur exactly once.
	Everywhere bool
}

// Files contains the text that the compiler sees instead of a file, by the path of that file.
type Files map[string]string

// Apply applies a patch to the package in a directory. It returns an error if an edit does not fit its file.
func (f Files) Apply(p Patch, packageDir string) error {
	if p.Addition != "" {
		f[filepath.Join(packageDir, "overlay_addition.go")] = p.Addition
	}
	for _, e := range p.Edits {
		path := filepath.Join(packageDir, e.File)
		text, isEdited := f[path]
		if !isEdited {
			original, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			text = string(original)
		}
		if n := strings.Count(text, e.From); n == 0 || n > 1 && !e.Everywhere {
			return fmt.Errorf("an edit does not fit, because %s contains %q %d times", path, e.From, n)
		}
		f[path] = strings.ReplaceAll(text, e.From, e.To)
	}
	return nil
}

// Write stores the files in a directory, and returns the argument for the -overlay flag.
func (f Files) Write(dir string) (index string, err error) {
	replacements := make(map[string]string)
	for path, text := range f {
		// With the extension .go, the go command would find a broken package in a directory of the source tree.
		replacement := filepath.Join(dir, strconv.Itoa(len(replacements))+".txt")
		if err := os.WriteFile(replacement, []byte(text), 0o600); err != nil {
			return "", err
		}
		replacements[path] = replacement
	}
	encoded, err := json.Marshal(map[string]any{"Replace": replacements})
	if err != nil {
		return "", err
	}
	index = filepath.Join(dir, "overlay.json")
	return index, os.WriteFile(index, encoded, 0o600)
}
