package benchcmd

import (
	"strings"
	"testing"

	"stockade/bench"
)

func TestLogShowsTheStepsOfALongRun(t *testing.T) {
	var log strings.Builder
	view := &benchProgress{out: &log}
	view.show(bench.Progress{Step: "warming up"})
	view.show(bench.Progress{Phase: "run", Elapsed: benchProgressLogInterval})
	view.show(bench.Progress{Step: "verifying the stock"})
	if got := log.String(); !strings.HasPrefix(got, "run ") || !strings.HasSuffix(got, "\nverifying the stock\n") {
		t.Errorf("the log is %q, want a progress line and only the step that follows it", got)
	}
}
