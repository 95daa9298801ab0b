package scripts

import (
	"strings"
	"testing"
)

func TestBenchPartWithoutCasesFails(t *testing.T) {
	r := newRepository(t, "bench/parts.sh")
	for goOutput, wantSuccess := range map[string]bool{"PASS": true, "testing: warning: no tests to run": false} {
		r.write("go", "#!/bin/sh\necho '"+goOutput+"'\n")
		output, err := r.run("GO=./go bench/parts.sh cpu/mix")
		if (err == nil) != wantSuccess || strings.Contains(output, "selects no case") == wantSuccess {
			t.Errorf("after %q, the script printed %q and returned %v, want success to be %v", goOutput, output, err, wantSuccess)
		}
	}
}
