// Command apiref generates the API reference in docs/reference from the OpenAPI document.
// Run it with "go generate ./internal/manual".
package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: apiref OPENAPI_FILE OUTPUT_DIRECTORY")
		os.Exit(2)
	}
	if err := generate(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "apiref:", err)
		os.Exit(1)
	}
}

// generate writes the reference to dir and removes generated pages that are no longer part of it.
func generate(specPath, dir string) error {
	spec, err := readSpec(specPath)
	if err != nil {
		return err
	}
	pages, err := renderPages(spec)
	if err != nil {
		return err
	}
	for name, text := range pages {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	existing, err := filepath.Glob(filepath.Join(dir, "*.md"))
	if err != nil {
		return err
	}
	for _, path := range existing {
		if _, current := pages[filepath.Base(path)]; current {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if !strings.HasPrefix(string(text), generatedNotice) {
			continue // someone wrote this page, so dir may be the wrong directory
		}
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return nil
}
