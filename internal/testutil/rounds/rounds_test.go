package rounds

import (
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// recordingTest records a failure, instead of failing the real test.
type recordingTest struct {
	testing.TB
	hasFailed bool
}

func (t *recordingTest) Errorf(string, ...any) { t.hasFailed = true }
func (t *recordingTest) Logf(string, ...any)   {}
func (t *recordingTest) Failed() bool          { return t.hasFailed }

func TestRun(t *testing.T) {
	const minStall = time.Second
	type step func(testing.TB, *Round)
	var (
		fail         step = func(_ testing.TB, r *Round) { r.ExpectUnlessStalled(false, "failure") }
		failDirectly step = func(t testing.TB, _ *Round) { t.Errorf("failure") }
		missSetup    step = func(_ testing.TB, r *Round) { r.RequireSetup(false, "no setup") }
		stall        step = func(_ testing.TB, r *Round) { r.RecordDelay("a node", minStall) }
		delay        step = func(_ testing.TB, r *Round) { r.RecordDelay("a node", minStall-1) }
		takeLong     step = func(testing.TB, *Round) { time.Sleep(10 * minStall) }
	)
	for name, row := range map[string]struct {
		steps       []step
		badRounds   int // The number of rounds that take the steps. Later rounds pass.
		wantRounds  int
		wantFailure bool
	}{
		"a failure":                      {[]step{fail}, 1, 1, true},
		"a failure after a short delay":  {[]step{delay, fail}, 1, 1, true},
		"a failure in a long round":      {[]step{takeLong, fail}, 1, 1, true},
		"a failure without the setup":    {[]step{missSetup, fail}, 1, 1, true},
		"a failure after a stall":        {[]step{stall, fail}, 2, 3, false},
		"a failure after every stall":    {[]step{stall, fail}, maxRounds, maxRounds, true},
		"a direct failure after a stall": {[]step{stall, fail, failDirectly}, 1, 1, true},
		"a harmless stall":               {[]step{stall}, 1, 1, false},
		"a missing setup":                {[]step{missSetup}, 2, 3, false},
		"a setup that never arises":      {[]step{missSetup}, maxRounds, maxRounds, true},
	} {
		simtime.Test(t, func(t *testing.T) {
			test := &recordingTest{TB: t}
			played := 0
			Run(test, minStall, func(r *Round) {
				played++
				if played > row.badRounds {
					return
				}
				for _, take := range row.steps {
					take(test, r)
				}
			})
			if played != row.wantRounds || test.hasFailed != row.wantFailure {
				t.Errorf("%s: got %d rounds and failure=%t, want %d and %t", name, played, test.hasFailed, row.wantRounds, row.wantFailure)
			}
		})
	}
}

func TestPauseMeter(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var meter PauseMeter
		for _, pause := range []time.Duration{time.Hour, 2 * time.Second, time.Second} {
			time.Sleep(pause)
			meter.RecordProgress()
		}
		if got := meter.LongestPause(); got != 2*time.Second {
			t.Errorf("the longest pause after the first progress is %v, want 2s", got)
		}
		time.Sleep(3 * time.Second)
		if got := meter.LongestPause(); got != 3*time.Second {
			t.Errorf("the longest pause, including the current one, is %v, want 3s", got)
		}
	})
}
