// Command manpages generates a manual page for each command of a stockade binary from the command's help text. The
// pages therefore always match the binary, and the binary needs no code for them.
//
//	go run ./deploy/manpages PROGRAM DIR VERSION DATE
package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) != 5 {
		fmt.Fprintln(os.Stderr, "usage: manpages PROGRAM DIR VERSION DATE")
		os.Exit(2)
	}
	m := pageGenerator{binaryPath: os.Args[1], outputDir: os.Args[2], version: os.Args[3], date: os.Args[4]}
	if err := m.writePages([]string{"stockade"}, "Inventory reservation service that never oversells"); err != nil {
		fmt.Fprintln(os.Stderr, "manpages:", err)
		os.Exit(1)
	}
}

// helpWrapWidth is the width that the help is wrapped to. Lists keep their line breaks in a manual page, and must fit
// into 80 columns after man has indented them.
const helpWrapWidth = "70"

type pageGenerator struct{ binaryPath, outputDir, version, date string }

// writePages writes the page of a command, and recursively the pages of its subcommands.
func (m pageGenerator) writePages(path []string, summary string) error {
	cmd := exec.CommandContext(context.Background(), m.binaryPath, slices.Concat(path[1:], []string{"--help"})...)
	cmd.Env = append(os.Environ(), "COLUMNS="+helpWrapWidth)
	help, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("cannot run %s --help: %w", strings.Join(path, " "), err)
	}
	c, err := parseHelp(path, summary, string(help))
	if err != nil {
		return fmt.Errorf("cannot parse the help of %s: %w", strings.Join(path, " "), err)
	}
	file := filepath.Join(m.outputDir, pageName(path)+".1")
	if err := os.WriteFile(file, []byte(c.formatManPage(m.version, m.date)), 0o644); err != nil {
		return err
	}
	for _, sub := range c.subcommands {
		if err := m.writePages(slices.Concat(path, []string{sub.name}), sub.text); err != nil {
			return err
		}
	}
	return nil
}
