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
	skipIfShort(t)
	const before, after = format.Newest, format.Newest + 1
	seed := uintFromEnv(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestRollingUpgrade$' ./tests/clustersim", seedEnv, seed)
	simulate(t, seed, func(sim *simulation) {
		sim.baseConfig.Storage.SnapshotEvery, sim.baseConfig.Storage.SnapshotAfter, sim.baseConfig.Storage.Trailing = 2*time.Second, 8, 4
	}, func(sim *simulation, rng *rand.Rand) {
		for _, step := range []struct {
			host int
			to   format.Version
		}{{0, after}, {1, before}, {0, before}, {0, after}, {1, after}} {
			sim.replaceVersion(rng, sim.hosts[step.host], step.to)
			sim.waitForFormat(before)
		}
		sim.replaceVersion(rng, sim.hosts[2], after)
		sim.waitForFormat(before)
		sim.commitConfigChange(clusterconfig.Change{Op: clusterconfig.Upgrade, Format: after})
		sim.waitForFormat(after)
		sim.waitForProgress()

		h := sim.randomHost(rng)
		for h.stop(t); !h.hasEntriesOf(after); h.stop(t) { // who asks may have been refused by who leads, without an entry
			sim.restartStoppedNodes()
			sim.waitForProgress()
		}
		h.newestFormat = before
		if err := h.open(); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("uses format %d, but this version of Stockade supports formats up to %d", after, before)) {
			t.Errorf("the old version was started: %v", err)
		}
		h.newestFormat = after
		sim.restartStoppedNodes()
	})
}

// replaceVersion restarts a host with a version that knows the formats up to newest.
func (sim *simulation) replaceVersion(rng *rand.Rand, h *host, newest format.Version) {
	sim.waitUntilHealthy()
	sim.logf("%s gets a version that knows format %d", h.name, newest)
	if rng.IntN(2) == 0 {
		h.stop(sim.t)
	} else if err := h.kill(); err != nil {
		sim.t.Error(err)
	}
	<-time.After(6 * time.Second)
	h.newestFormat = newest
	sim.restartStoppedNodes()
	sim.waitUntilHealthy()
	sim.waitForProgress()
}

// waitForFormat waits until all nodes write a format.
func (sim *simulation) waitForFormat(f format.Version) {
	sim.eventually(fmt.Sprintf("the cluster uses format %d", f), startTimeout, func() error {
		for _, h := range sim.hosts {
			if c := h.runningNode().Cluster(); c.Format != f {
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
