package proctest

import (
	"bytes"
	"os"
	"os/exec"
	"testing"
)

// ShellDir runs shell commands in a directory, with additional environment variables.
type ShellDir struct {
	T   *testing.T
	Dir string
	Env []string
}

// Run runs a shell command with the given input, and returns its standard output. It fails the test if the command
// fails.
func (f *ShellDir) Run(command string, input []byte) []byte {
	f.T.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(f.T.Context(), "sh", "-ec", command)
	cmd.Dir = f.Dir
	cmd.Env = append(os.Environ(), f.Env...)
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		f.T.Fatalf("the command %s failed: %v\n%s%s", command, err, out, &stderr)
	}
	return out
}
