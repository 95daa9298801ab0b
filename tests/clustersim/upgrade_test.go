package clustersim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/storage/wal"
)

// TestRollingUpgrade sells while one host after the other gets a version that knows a newer format. That
// differs in its number only, which is enough for the old version to end itself if it ever reads it. Each
// host is away until it needs snapshots, so both versions send them to each other. One host goes back
// and forth; when the cluster uses the new format none can.
func TestRollingUpgrade(t *testing.T) {
	long(t)
	const before, after = format.Newest, format.Newest + 1
	seed := number(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestRollingUpgrade$' ./tests/clustersim", seedEnv, seed)
	simulate(t, seed, func(r *run) {
		r.base.Storage.SnapshotEvery, r.base.Storage.SnapshotAfter, r.base.Storage.Trailing = 2*time.Second, 8, 4
	}, func(r *run, d *rand.Rand) {
		for _, step := range []struct {
			host int
			to   format.Version
		}{{0, after}, {1, before}, {0, before}, {0, after}, {1, after}} {
			r.replaceVersion(d, r.hosts[step.host], step.to)
			r.uses(before)
		}
		r.replaceVersion(d, r.hosts[2], after)
		r.uses(before)
		r.decide(clusterconfig.Change{Op: clusterconfig.Upgrade, Format: after})
		r.uses(after)
		r.progress()

		h := r.draw(d)
		for h.stop(t); !h.hasEntriesOf(after); h.stop(t) { // who asks may have been refused by who leads, without an entry
			r.revive()
			r.progress()
		}
		h.newest = before
		if err := h.open(); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("uses format %d, but this version of Stockade supports formats up to %d", after, before)) {
			t.Errorf("the old version was started: %v", err)
		}
		h.newest = after
		r.revive()
	})
}

// replaceVersion restarts a host with a version that knows the formats up to newest.
func (r *run) replaceVersion(d *rand.Rand, h *host, newest format.Version) {
	r.whole()
	r.note("%s gets a version that knows format %d", h.name, newest)
	if d.IntN(2) == 0 {
		h.stop(r.t)
	} else if err := h.kill(); err != nil {
		r.t.Error(err)
	}
	<-time.After(6 * time.Second)
	h.newest = newest
	r.revive()
	r.whole()
	r.progress()
}

// uses waits until all nodes write a format.
func (r *run) uses(f format.Version) {
	r.eventually(fmt.Sprintf("the cluster uses format %d", f), startLimit, func() error {
		for _, h := range r.hosts {
			if c := h.running().Cluster(); c.Format != f {
				return fmt.Errorf("%s writes format %d", h.name, c.Format)
			}
		}
		return nil
	})
}

// hasEntriesOf looks for a log entry in a format that only the made-up version knows.
func (h *host) hasEntriesOf(f format.Version) (found bool) {
	files, _ := filepath.Glob(filepath.Join(h.dir(), "journal", "*.log"))
	for _, file := range files {
		_, _ = wal.ReadSegment(file, func(_ int, l *raft.Log) {
			_, err := raftfsm.DecodeEntry(l.Data)
			found = found || l.Type == raft.LogCommand && errors.Is(err, format.ErrUnknown) && l.Data[1] == byte(f)
		})
	}
	return found
}
