package benchcmd

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"stockade/bench"
	"stockade/internal/testutil/testfile"
)

func TestBothCommandsFailTheSameRuns(t *testing.T) {
	slo := testfile.Write(t, "slo.yaml", "objectives: [{measure: proof.over, at_most: 0}]")
	rehearsal := func(arrivals bench.Arrivals, status bench.VerdictStatus) bench.Result {
		return bench.Result{
			Settings: bench.Settings{Arrivals: arrivals},
			Crowd:    &bench.CrowdResult{Verdict: bench.Verdict{Status: status}},
		}
	}
	for name, c := range map[string]struct {
		result    bench.Result
		wantError string
	}{
		"complete":        {},
		"interrupted":     {bench.Result{Interrupted: true}, "interrupted"},
		"lost units":      {bench.Result{Proof: bench.Proof{Lost: 1}}, "1 lost"},
		"ready":           {rehearsal(bench.Poisson, bench.Ready), ""},
		"not ready":       {rehearsal(bench.Poisson, bench.NotReady), `"not ready"`},
		"inconclusive":    {rehearsal(bench.Poisson, bench.Inconclusive), "inconclusive"},
		"capacity":        {rehearsal(bench.ClosedLoop, bench.Inconclusive), ""},
		"failed capacity": {rehearsal(bench.ClosedLoop, bench.NotReady), `"not ready"`},
	} {
		c.result.Format = bench.ResultFormatVersion
		var pipe bytes.Buffer
		run := NewCommand()
		run.SetOut(&pipe)
		if err := run.ParseFlags([]string{"--json"}); err != nil {
			t.Fatal(err)
		}
		runErr := new(benchCommand).writeReports(run, &c.result)

		check := newBenchCheckCommand()
		check.SetIn(&pipe)
		check.SetOut(io.Discard)
		check.SetErr(io.Discard)
		check.SetArgs([]string{"--slo", slo})
		for command, err := range map[string]error{"bench": runErr, "bench check": check.Execute()} {
			if (err != nil) != (c.wantError != "") || err != nil && !strings.Contains(err.Error(), c.wantError) {
				t.Errorf("%s: %s returned %v, want the error %q", name, command, err, c.wantError)
			}
		}
	}
}
