package main

import (
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
)

// TestDeprecatedFlags checks that the flags and settings of earlier releases are still accepted. The deprecation
// warnings must go to standard error, not to standard output.
func TestDeprecatedFlags(t *testing.T) {
	t.Setenv("STOCKADE_LOG_STORE", "wal")
	file := testfile.Write(t, "old.yaml", "log-store: bolt\n")
	for _, tc := range []struct {
		args string
		code int
		says []string
	}{
		{"config print --log-store wal --config " + file, exitOK, []string{"Flag --log-store has", "(environment STOCKADE_LOG_STORE) has", "(file " + file + ") has"}},
		{"config print", exitOK, []string{"Setting log-store"}},
		{"sku put shirt --create-only --replace", exitUsage, []string{"this is the default unless you pass --replace", "cannot be combined"}},
		{"bench --result " + file + "/none", exitError, []string{"use --json instead", "stockade: --result: open"}},
	} {
		r := runCLI(t, strings.Fields(tc.args)...)
		if r.ExitCode != tc.code || strings.Contains(r.Stdout, "deprecated") {
			t.Errorf("%s: got exit code %d and output %s, want %d and no warning in the output", tc.args, r.ExitCode, r.Stdout, tc.code)
		}
		for _, text := range tc.says {
			if !strings.Contains(r.Stderr, text) {
				t.Errorf("%s: standard error does not contain %q: %s", tc.args, text, r.Stderr)
			}
		}
	}
}
