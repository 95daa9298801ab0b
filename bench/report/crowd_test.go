package report

import (
	"io"
	"strings"
	"testing"

	"stockade/bench"
)

// TestCrowdReports checks the figures of a drop that did not recover, in both reports and as measures.
func TestCrowdReports(t *testing.T) {
	r := sampleResult()
	r.Crowd = &bench.CrowdResult{
		UsefulRate: 2500, TakenUnits: 1000, OrphanedUnits: 7, NormalLatencyMs: 30,
		Groups:       []bench.CallGroup{{Operation: "availability", Calls: 12345}},
		Capacity:     &bench.Capacity{UsefulRate: 9000, Limit: "it used 1.9 of 2 cores"},
		MissedDemand: 4321,
		Cleanup:      bench.Cleanup{SKUPrefix: "bench-x-", FailureReason: "no quorum"},
		Verdict: bench.Verdict{
			Status: bench.NotReady, Summary: "it failed", Findings: []string{"A finding."}, NextSteps: []string{"A step."},
		},
	}
	for _, write := range []func(io.Writer, *bench.Result) error{WriteText, WriteHTML} {
		var text strings.Builder
		if err := write(&text, r); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{
			"2,500 during the peak", "7 of 1,000", "not before the run ended", "availability reads", "12,345",
			"at least 9,000", "missed demand of about 4,321", "no quorum", "--prefix bench-x- --delete",
			"Not ready: it failed.", "A finding.", "A step.",
		} {
			if !strings.Contains(text.String(), want) {
				t.Errorf("the report lacks %q:\n%s", want, &text)
			}
		}
	}
	var text strings.Builder
	const ending = "Not ready: it failed.\n  - A finding.\nWhat to try next:\n  - A step.\n"
	if err := WriteText(&text, r); err != nil || !strings.HasSuffix(text.String(), ending) {
		t.Errorf("got the error %v and this report, want it to end with the verdict:\n%s", err, &text)
	}
	verdicts := Check(r, Objectives{[]Objective{
		{Measure: "crowd.orphaned_units", AtMost: new(7.0)}, {Measure: "crowd.recovery_seconds", AtMost: new(3.0)},
	}})
	if !verdicts[0].Pass || verdicts[1].Pass {
		t.Errorf("got %+v, want only the first objective to pass", verdicts)
	}
}
