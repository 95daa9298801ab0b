package clients

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"stockade/internal/sleep"
	"stockade/internal/testutil/await"
)

const (
	// probeDelay is how long a node must be silent before a client probes it. No option of the clients makes it longer.
	probeDelay = 250 * time.Millisecond
	// minStall is the shortest pause that can make a stub seem silent. A client's wait can span two pauses.
	minStall = probeDelay / 2
)

// errStalled marks the failure of a check that has measured a stall itself.
var errStalled = errors.New("the machine stalled")

// checkWithoutStall runs a check that is valid only while the stubs respond within probeDelay. An error fails the test
// at once, unless a stall was measured during that run. Such a run proves nothing, and another one replaces it.
func checkWithoutStall(t *testing.T, condition string, check func() error) {
	t.Helper()
	await.Eventually(t, condition, func() error {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var meter stallMeter
		meter.recordProgress()
		go func() {
			for sleep.For(ctx, minStall/10) {
				meter.recordProgress()
			}
		}()
		err := check()
		switch {
		case err == nil:
		case meter.hasStalled() || errors.Is(err, errStalled):
			t.Logf("%s: discarding a run with a stall: %v", condition, err)
		default:
			t.Fatalf("%s: %v", condition, err)
		}
		return err
	})
}

// stallMeter measures the pauses of a continuous activity. It is safe for concurrent use.
type stallMeter struct {
	mu           sync.Mutex
	lastProgress time.Time
	longestPause time.Duration
}

func (m *stallMeter) recordProgress() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.lastProgress.IsZero() {
		m.longestPause = max(m.longestPause, time.Since(m.lastProgress))
	}
	m.lastProgress = time.Now()
}

// hasStalled reports whether any pause, including the current one, has lasted for minStall. It is true before the
// first progress, because the length of that pause is unknown.
func (m *stallMeter) hasStalled() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(m.longestPause, time.Since(m.lastProgress)) >= minStall
}
