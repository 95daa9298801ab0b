package clusterconfig

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
)

const (
	oldFormat = format.OldestServed - 1
	// fullStopAdvice is part of every error about a running node of an old format.
	fullStopAdvice = "stop all nodes, routers and exporters"
)

// oldCluster is the data directories of three nodes that formed a cluster of an old format.
type oldCluster struct {
	*testNetwork
	running map[string]*runningNode
}

func newOldCluster(t *testing.T) *oldCluster {
	c := &oldCluster{testNetwork: newTestNetwork(t, "n1", "n2", "n3"), running: make(map[string]*runningNode)}
	c.base.NewestFormat = oldFormat
	var members []Member
	for _, p := range c.base.InitialPeers {
		m, err := Open(t.Context(), c.config(string(p.ID)), c.net.Host(p.Addr), slog.New(slog.DiscardHandler))
		check(t, err)
		members = append(members, m.Self())
		check(t, m.Close())
	}
	stored := newCluster(c.base, members)
	stored.UpgradePostponedUntil = 900
	for _, m := range members {
		check(t, writeJSON(c.clusterFile(string(m.ID)), clusterJSON{*stored, true}))
	}
	c.base.NewestFormat = format.Newest
	t.Cleanup(func() {
		for _, node := range c.running {
			node.stop(t)
		}
	})
	return c
}

func (c *oldCluster) clusterFile(name string) string { return filepath.Join(c.dir, name, clusterFile) }

// filesOf returns the contents of the files in a node's data directory, by name.
func (c *oldCluster) filesOf(name string) map[string]string {
	dir := c.config(name).DataDir
	entries, err := os.ReadDir(dir)
	check(c.t, err)
	files := make(map[string]string)
	for _, entry := range entries {
		files[entry.Name()] = string(readFile(c.t, filepath.Join(dir, entry.Name())))
	}
	return files
}

// startNew starts a node with this release.
func (c *oldCluster) startNew(name string) *runningNode {
	c.t.Helper()
	node, err := c.start(c.config(name), name, c.net.Host(name))
	check(c.t, err)
	c.running[name] = node
	return node
}

// startOld starts a node that keeps its old format, and supports no newer one.
func (c *oldCluster) startOld(name string) *runningNode {
	c.t.Helper()
	cfg := c.config(name)
	cfg.NewestFormat = oldFormat
	info, _, err := Inspect(cfg.DataDir)
	check(c.t, err)
	self, _ := info.Cluster.Member(cfg.NodeID)
	m := &Manager{cfg: cfg, dialer: c.net.Host(name), wasFormedAtStart: true, formation: newClusterFormation(cfg, self, info.Cluster)}
	m.dir, err = openDataDir(cfg.DataDir, identity{NodeID: cfg.NodeID, Shards: cfg.Shards})
	check(c.t, err)
	c.running[name] = c.serve(m, name)
	return c.running[name]
}

func TestOldFormatIsRaisedAfterFullStop(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newOldCluster(t)
		for _, name := range []string{"n1", "n2"} { // The first finds no member, and the second a raised one.
			node := c.startNew(name)
			info, _, err := Inspect(c.config(name).DataDir)
			check(t, err)
			for _, got := range []*Cluster{node.Cluster(), info.Cluster} {
				if got.Format != format.OldestServed || got.Revision != 0 || got.UpgradePostponedUntil != 0 {
					t.Errorf("%s has %s, want format %d at the same revision, and no postponement", name, got.Encode(), format.OldestServed)
				}
			}
			file, err := node.dir.id.readCluster(node.dir.path)
			check(t, err)
			if !file.Bootstrapped {
				t.Errorf("%s forgot that its Raft groups were initialized", name)
			}
		}
	})
}

func TestStartBesideOldFormatIsRejected(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newOldCluster(t)
		c.startOld("n3")
		before := c.filesOf("n1")
		assertErrorContains(t, c.mustFailToStart(c.config("n1"))[0], "beside node n3", "nothing was changed", fullStopAdvice)
		if after := c.filesOf("n1"); !maps.Equal(after, before) {
			t.Errorf("the rejected start changed the files from\n%v\nto\n%v", before, after)
		}

		joining := c.config("n4")
		joining.Address = "n4"
		replacement := c.config("n2")
		replacement.DataDir = t.TempDir()
		for _, err := range c.mustFailToStart(joining, replacement) {
			assertErrorContains(t, err, fullStopAdvice)
		}
		_, err := FetchCluster(t.Context(), c.net.Host("router"), c.base.InitialPeers, 0)
		assertErrorContains(t, err, fullStopAdvice)
	})
}

// TestUnfinalizedUpgradeNeedsNoFullStop starts a node beside one that supports a served format, but does not use it yet.
func TestUnfinalizedUpgradeNeedsNoFullStop(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newOldCluster(t)
		c.startOld("n3").formation.cfg.NewestFormat = format.OldestServed
		assertErrorContains(t, c.mustFailToStart(c.config("n1"))[0], "previous version", "stockade cluster upgrade")
	})
}

func TestOtherClusterDoesNotPreventRaising(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c, other := newOldCluster(t), newOldCluster(t)
		other.net = c.net
		other.startOld("n3")
		c.startNew("n1")
	})
}

// TestInterruptedStartRaisesNothing checks that a canceled request does not count as a stopped member.
func TestInterruptedStartRaisesNothing(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newOldCluster(t)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := Open(ctx, c.config("n1"), c.net.Host("n1"), slog.New(slog.DiscardHandler))
		info, _, inspectErr := Inspect(c.config("n1").DataDir)
		check(t, inspectErr)
		if !errors.Is(err, context.Canceled) || info.Cluster.Format != oldFormat {
			t.Errorf("Open returned %v and left format %d, want the cancellation and format %d", err, info.Cluster.Format, oldFormat)
		}
	})
}

// TestMinorityOfFormatsIsRejected lets old nodes return after others were raised.
func TestMinorityOfFormatsIsRejected(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newOldCluster(t)
		raised := c.startNew("n1")
		c.startNew("n2")
		old := c.startOld("n3")
		assertErrorContains(t, old.ConfirmMembership(t.Context()), "does not support format", "the same version as the other nodes")
		check(t, raised.ConfirmMembership(t.Context()))
	})
	simtime.Test(t, func(t *testing.T) {
		c := newOldCluster(t)
		raised := c.startNew("n1")
		c.startOld("n2")
		c.startOld("n3")
		assertErrorContains(t, raised.ConfirmMembership(t.Context()), fullStopAdvice)
	})
}
