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
		Groups: []bench.CallGroup{{Operation: "availability", Calls: 12345}},
	}
	for _, write := range []func(io.Writer, *bench.Result) error{WriteText, WriteHTML} {
		var text strings.Builder
		if err := write(&text, r); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"2,500 during the peak", "7 of 1,000", "not before the run ended", "availability reads", "12,345"} {
			if !strings.Contains(text.String(), want) {
				t.Errorf("the report lacks %q:\n%s", want, &text)
			}
		}
	}
	verdicts := Check(r, Objectives{[]Objective{
		{Measure: "crowd.orphaned_units", AtMost: new(7.0)}, {Measure: "crowd.recovery_seconds", AtMost: new(3.0)},
	}})
	if !verdicts[0].Pass || verdicts[1].Pass {
		t.Errorf("got %+v, want only the first objective to pass", verdicts)
	}
}
