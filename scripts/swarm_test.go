package scripts

import (
	"strings"
	"testing"
)

func TestSwarmReportsFailuresAndDifferentTraces(t *testing.T) {
	r := newRepository(t, "scripts/swarm.sh")
	for _, tt := range []struct {
		name, simulation, want string
		wantSuccess            bool
	}{
		{"equal traces", `echo "trace a$TEST_SEED"`, "Seed 7 passed (trace a7, commit ", true},
		{"a failed seed", `echo "trace a$TEST_SEED"; [ "$TEST_SEED" != 6 ]`, "make replay SEED=6 FAULTS=9", false},
		{"different traces", `echo "trace a$$"`, "Seed 5 did not give the same trace twice", false},
		{"different traces of the twentieth seed", `echo "trace a$((TEST_SEED == 24 ? $$ : 0))"`, "Seed 24 did not give the same", false},
		{"a seed that is not repeated", `echo "trace a$((TEST_SEED == 25 ? $$ : 0))"`, "0 of 21 seeds failed", true},
		{"no trace", "true", "Seed 5 did not give the same trace twice", false},
	} {
		r.write("simulation", "#!/bin/sh\n"+tt.simulation+"\n")
		output, err := r.run("GO=echo CLUSTERSIM_FAULTS=9 scripts/swarm.sh ./simulation 5 21")
		if !strings.Contains(output, tt.want) || !strings.Contains(output, "Seed 25 passed") || (err == nil) != tt.wantSuccess {
			t.Errorf("with %s, the script printed %q and returned %v, want all seeds and %q", tt.name, output, err, tt.want)
		}
	}
}

func TestSwarmRejectsBadNumbers(t *testing.T) {
	r := newRepository(t, "scripts/swarm.sh")
	r.write("simulation", "#!/bin/sh\necho trace a\n")
	for _, numbers := range []string{"3 0", "3 -1", "3 1.5", "3 abc", "3 ''", "08 1", "010 1", "-1 1", "abc 1", "'' 1"} {
		output, err := r.run("GO=echo scripts/swarm.sh ./simulation " + numbers)
		if err == nil || !strings.HasPrefix(output, "Cannot run") {
			t.Errorf("with %s, the script printed %q and returned %v, want it to reject the numbers", numbers, output, err)
		}
	}
}
