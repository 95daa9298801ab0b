package scripts

import (
	"fmt"
	"strings"
	"testing"
)

// standInGo replaces the go command. It records its settings, and runs one command with the bug and another without it.
const standInGo = `#!/bin/sh
[ "$1" = test ] || exit 0
echo "$* $(env | grep -E 'SEEDS|MOMENTS' | sort | xargs)" >>"$0.calls"
if git diff --quiet; then %s; else %s; fi
`

func TestMutantVerdicts(t *testing.T) {
	const (
		passes   = "true"
		fails    = "echo '--- FAIL: TestFlows (0.00s)'; false"
		timesOut = "echo 'panic: test timed out after 20m0s'; false"
	)
	tests := []struct{ name, withBug, withoutBug, want string }{
		{"a failure", fails, passes, "caught"},
		{"a panic", "echo 'panic: the stock is negative'; false", passes, "caught"},
		{"no failure", passes, passes, "SURVIVED"},
		{"a timeout", timesOut, passes, "TIMED OUT"},
		{"a build error", "echo 'FAIL stockade/raftfsm [build failed]'; false", passes, "DOES NOT BUILD"},
		{"a killed test", "echo 'signal: killed'; false", passes, "KILLED"},
		{"a killed go command", "kill -KILL $$", passes, "ENDED WITHOUT A RESULT"},
		{"a failure without the bug", fails, fails, "DOES NOT PASS WITHOUT THE BUG: failed"},
		{"a timeout without the bug", fails, timesOut, "DOES NOT PASS WITHOUT THE BUG: TIMED OUT"},
	}
	r := newRepository(t, "bench/mutants.sh", "allocator/ledger/state.go", "raftfsm/queue.go")
	for _, tt := range tests {
		r.write("go", fmt.Sprintf(standInGo, tt.withoutBug, tt.withBug))
		output, err := r.run(`GO="$PWD/go" bench/mutants.sh 'not fair across SKUs'`)
		if !strings.Contains(output, ": "+tt.want) || (err == nil) != (tt.want == "caught") {
			t.Errorf("after %s, the script printed %q and returned %v, want the verdict %q", tt.name, output, err, tt.want)
		}
	}
	if calls := r.mustRun("sort -u go.calls"); strings.Contains(calls, "\n") {
		t.Errorf("the runs with and without the bug differ, want the same settings:\n%s", calls)
	}
	if output, err := r.run(`GO="$PWD/go" bench/mutants.sh 'no such bug'`); err == nil {
		t.Errorf("the script printed %q and succeeded without running a test, want an error", output)
	}
}
