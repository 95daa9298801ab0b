// Command replayoverlay writes the overlay with which a seed repeats a simulation exactly, and prints the argument for
// the -overlay flag. It edits copies of the installed toolchain's files, so it can fail with a new version of Go.
//
// Run it in the root of the repository:
//
//	go run ./tests/clustersim/replayoverlay DIRECTORY
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"stockade/internal/testutil/overlay"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "Usage: replayoverlay DIRECTORY")
		os.Exit(2)
	}
	index, err := writeOverlay(os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "Cannot write the overlay:", err)
		os.Exit(1)
	}
	_, _ = fmt.Fprintln(os.Stdout, index)
}

func writeOverlay(dir string) (index string, err error) {
	goSource, err := overlay.GoSource(context.Background())
	if err != nil {
		return "", err
	}
	files := make(overlay.Files)
	err = errors.Join(
		files.Apply(runtimePatch, filepath.Join(goSource, "runtime")),
		files.Apply(mapsPatch, filepath.Join(goSource, "internal", "runtime", "maps")),
		files.Apply(platformPatch, filepath.Join("internal", "platform")),
		files.Apply(shardPatch, "shard"),
	)
	if err != nil {
		return "", fmt.Errorf("%w. Use the version of Go in go.mod, or adapt tests/clustersim/replayoverlay", err)
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return "", err
	}
	return files.Write(dir)
}
