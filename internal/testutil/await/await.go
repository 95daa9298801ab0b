// Package await lets a test wait for a condition by polling it in real time.
package await

import (
	"context"
	"errors"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/simtime"
)

const pollInterval = 20 * time.Millisecond

// Eventually calls check until it returns nil. It fails the test if that takes longer than [clitest.Timeout]. The
// condition describes what the test is waiting for.
func Eventually(t *testing.T, condition string, check func() error) {
	t.Helper()
	EventuallyWithin(t, condition, clitest.Timeout, check)
}

// EventuallyWithin is like [Eventually], for work that needs a longer timeout.
func EventuallyWithin(t *testing.T, condition string, timeout time.Duration, check func() error) {
	t.Helper()
	if err := Poll(timeout, check); err != nil {
		t.Fatalf("timed out after %v waiting for %q: %v", timeout, condition, err)
	}
}

// Until waits until isMet returns true. Its timeout outlasts a stalled machine.
func Until(t *testing.T, condition string, isMet func() bool) {
	t.Helper()
	EventuallyWithin(t, condition, simtime.LongTimeout, func() error {
		if !isMet() {
			return errors.New("the condition is not met")
		}
		return nil
	})
}

// Poll calls check until it returns nil. If that takes longer than timeout, Poll returns the last error.
func Poll(timeout time.Duration, check func() error) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return err
		}
	}
}
