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

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/storage/wal"
)

// nextFormat follows the oldest format that a cluster can use. If this release does not define that format, it differs only in
// its number.
const nextFormat = format.OldestServed + 1

// TestRollingUpgrade upgrades each host of a cluster under load to a version that supports a newer format. That
// format differs only in its number, which is enough to make the old version exit if it ever reads it.
//
// Each host stays down until it needs snapshots, so both versions send snapshots to each other. One host is rolled
// back and upgraded again. Once the cluster uses the new format, a rollback must fail.
func TestRollingUpgrade(t *testing.T) {
	suite.Require(t, suite.Full)
	const before, after = format.Newest, format.Newest + 1
	seed := testseed.Seed(t)
	simulate(t, seed, func(sim *simulation) {
		sim.baseConfig.Storage.Snapshots.CheckInterval = 2 * time.Second
		sim.baseConfig.Storage.Snapshots.Entries = 8
		sim.baseConfig.Storage.Snapshots.Trailing = 4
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
		sim.commitConfigChange(clusterconfig.Change{Op: clusterconfig.UpgradeFormat, Format: after})
		sim.waitForFormat(after)
		sim.waitForProgress()

		h := sim.randomHost(rng)
		// Progress does not imply a log entry in the new format, because a leader can reject requests without
		// writing one.
		for h.stop(t); !h.hasEntriesOf(after); h.stop(t) {
			sim.restartStoppedNodes()
			sim.waitForProgress()
		}
		h.newestFormat = before
		if err := h.open(); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("uses format %d, but this version of Stockade supports formats up to %d", after, before)) {
			t.Errorf("starting the old version returned %v, want an error about the newer format", err)
		}
		h.newestFormat = after
		sim.restartStoppedNodes()
	})
}

// replaceVersion restarts a host with a version that supports the formats up to newest.
func (sim *simulation) replaceVersion(rng *rand.Rand, h *host, newest format.Version) {
	sim.waitUntilHealthy()
	sim.logf("%s restarts with a version that supports format %d", h.name, newest)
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

// waitForFormat waits until all nodes write the given format.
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

// hasEntriesOf reports whether the host's write-ahead log has an entry in format f, which only the simulated newer
// version supports.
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
