// Command install writes the manual to a directory, for the Linux packages.
package main

import (
	"fmt"
	"os"
	"path/filepath"

	"stockade/internal/manual"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: install DIRECTORY")
		os.Exit(2)
	}
	if err := install(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "cannot install the manual:", err)
		os.Exit(1)
	}
}

func install(dir string) error {
	for _, name := range manual.Names() {
		content, err := manual.ReadFile(name)
		if err != nil {
			return err
		}
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}
