package scripts

import (
	"strings"
	"testing"
)

// TestBenchRejectsInvalidArguments checks that a mistyped part or setting fails, and leaves no section in the report.
func TestBenchRejectsInvalidArguments(t *testing.T) {
	needTools(t, "make")
	r := newRepository(t, "Makefile", "bench/parts.sh")
	r.write("go", `#!/bin/sh
case "$*" in
*cpu*typo*) echo 'testing: warning: no tests to run' ;;
*) echo PASS ;;
esac
`)
	for arguments, wantError := range map[string]string{
		"PART=typo":            `Unknown part "typo"`,
		"PART=cpu/typo":        `The part "cpu/typo" selects no case`,
		"PART=memory/typo":     `The part "memory" has no cases`,
		"PART=cpu ROUNDS=0":    `ROUNDS is "0"`,
		"PART=cpu ROUNDS=1.5":  `ROUNDS is "1.5"`,
		"PART=chain STORES=0":  `STORES is "0"`,
		"PART=cpu SECONDS=5s":  `SECONDS is "5s"`,
		"PART=cpu SECONDS=0.0": `SECONDS is "0.0"`,
	} {
		output, err := r.run("make bench GO=./go " + arguments)
		if err == nil || !strings.Contains(output, wantError) {
			t.Errorf("with %s, make printed %q and returned %v, want the error %s", arguments, output, err, wantError)
		}
	}

	r.mustRun("make bench GO=./go PART='cpu/mix memory' ROUNDS=10 SECONDS=0.5")
	if got, want := strings.TrimSpace(r.mustRun("grep -h '^## ' bin/bench/*/report.md")), "## cpu/mix\n## memory"; got != want {
		t.Errorf("the report has the sections %q, want %q", got, want)
	}
}
