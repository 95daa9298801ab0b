package wal_test

import (
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/testutil/simtime"
)

// TestSecondCloseDuringFsync closes a WAL again while the first Close waits for the disk, as a simulation does when it
// kills a node that did not stop in time. Waiting for a mutex there would stop virtual time, and the test would hang.
func TestSecondCloseDuringFsync(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		j, disk := openSlowWAL(t, t.TempDir())
		<-time.After(time.Minute)
		disk.StallSyncs(true)
		j.ProbeIfIdle()
		synctest.Wait()
		first := make(chan error, 1)
		go func() { first <- j.Close() }()
		synctest.Wait()

		check(t, j.Close())
		if len(first) > 0 {
			t.Error("the first Close returned during the fsync, want it to wait")
		}
		disk.StallSyncs(false)
		check(t, <-first)
	})
}
