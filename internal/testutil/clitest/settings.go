package clitest

import (
	"os"
	"strings"
)

// ClearSettings removes the developer's STOCKADE_ settings from the environment, so that they cannot affect the commands
// that a test runs. Call it from TestMain.
func ClearSettings() {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "STOCKADE_") {
			_ = os.Unsetenv(name) // It fails only for an invalid name.
		}
	}
}
