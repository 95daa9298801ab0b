package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// runCompletion returns the completions that the shell would offer for the last of args, and cobra's directive.
func runCompletion(t *testing.T, args ...string) (offered []string, directive string) {
	t.Helper()
	r := runCLI(t, append([]string{cobra.ShellCompNoDescRequestCmd}, args...)...)
	lines := strings.Split(strings.TrimSpace(r.Stdout), "\n")
	if r.ExitCode != exitOK || len(lines) == 0 {
		t.Fatalf("%v: exit code %d, %q, %s", args, r.ExitCode, r.Stdout, r.Stderr)
	}
	return lines[:len(lines)-1], strings.TrimPrefix(lines[len(lines)-1], ":")
}

// These are the values of cobra's completion directives, as the shell scripts receive them.
const (
	directiveFiles      = "0"
	directiveNoFiles    = "4"
	directiveFilesByExt = "8"
	directiveDirs       = "16"
)

// TestCompletion checks that the shell offers fixed values where a flag has them, files where a file is expected,
// and nothing otherwise.
func TestCompletion(t *testing.T) {
	t.Setenv("STOCKADE_OPS_URL", "http://127.0.0.1:1") // No node listens there.
	for _, tc := range []struct {
		args      string // The last argument is completed, and may be empty.
		directive string
		offered   []string
	}{
		{"node --log-format ", directiveNoFiles, []string{"text", "json"}},
		{"router --log-format ", directiveNoFiles, []string{"text", "json"}},
		{"config print --log-level ", directiveNoFiles, []string{"debug", "info", "warn", "error"}},
		{"dev --insecure=", directiveNoFiles, []string{"true", "false"}},
		{"sku put demo --late-confirm ", directiveNoFiles, []string{"retake", "reject"}},
		{"sku put --late-confirm ", directiveNoFiles, []string{"retake", "reject"}},
		{"explain insufficient", directiveNoFiles, []string{"insufficient-stock"}},
		{"explain insufficient-stock ", directiveNoFiles, nil},
		{"completion ", directiveNoFiles, []string{"bash", "zsh", "fish", "powershell"}},
		{"node --data-dir ", directiveDirs, nil},
		{"doctor --data-dir ", directiveDirs, nil},
		{"dev --addr-file ", directiveFiles, nil},
		{"sku get --config ", directiveFilesByExt, []string{"yaml", "yml"}},
		{"node --config ", directiveFilesByExt, []string{"yaml", "yml"}},
		{"dev --http ", directiveNoFiles, nil},
		{"dev --seed ", directiveNoFiles, nil},
		{"dev ", directiveNoFiles, nil},
		{"node ", directiveNoFiles, nil},
		{"version ", directiveNoFiles, nil},
		{"config print ", directiveNoFiles, nil},
		{"sku list ", directiveNoFiles, nil},
		{"sku list --prefix ", directiveNoFiles, nil},
		{"sku get ", directiveNoFiles, nil},
		{"sku get demo ", directiveNoFiles, nil},
		{"sku restock demo ", directiveNoFiles, nil},
		{"sku put demo --on-hand ", directiveNoFiles, nil},
	} {
		offered, directive := runCompletion(t, strings.Split(tc.args, " ")...)
		slices.Sort(offered)
		want := slices.Sorted(slices.Values(tc.offered))
		if directive != tc.directive || !slices.Equal(offered, want) {
			t.Errorf("%q: %v and directive %s, want %v and %s", tc.args, offered, directive, want, tc.directive)
		}
	}
}

// checkSKUCompletion checks the completion of SKU names against a running cluster that has the SKUs demo and shoes.
func checkSKUCompletion(t *testing.T) {
	t.Helper()
	for _, tc := range []struct {
		args []string
		want string
	}{
		{[]string{"sku", "get", ""}, "demo shoes"},
		{[]string{"sku", "audit", "sh"}, "shoes"},
		{[]string{"sku", "restock", "none"}, ""},
		{[]string{"sku", "restock", "--reference", "x", "d"}, "demo"},
		{[]string{"sku", "pause", "demo", ""}, ""},
		{[]string{"sku", "pause", "no such"}, ""},
	} {
		offered, directive := runCompletion(t, tc.args...)
		if got := strings.Join(offered, " "); got != tc.want || directive != directiveNoFiles {
			t.Errorf("%v: %q and directive %s, want %q", tc.args, got, directive, tc.want)
		}
	}
}
