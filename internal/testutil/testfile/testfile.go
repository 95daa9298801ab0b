// Package testfile reads and writes text files for a test, and fails the test on any error.
package testfile

import (
	"os"
	"path/filepath"
	"testing"
)

// Read returns the content of a file.
func Read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Write creates a file with the given name in a new temporary directory, and returns its path.
func Write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
