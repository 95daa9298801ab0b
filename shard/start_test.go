package shard

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/transport/peerport"
)

// mustFailToOpen opens nodes concurrently, expects each to fail within timeout, and returns the error messages.
func mustFailToOpen(t *testing.T, timeout time.Duration, cfgs ...Config) []string {
	t.Helper()
	errs := make([]string, len(cfgs))
	var wg sync.WaitGroup
	for i, cfg := range cfgs {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			n, err := Open(ctx, cfg)
			if err == nil {
				t.Errorf("Open(%s) succeeded, want an error", cfg.NodeID)
				_ = n.Close(context.Background())
				return
			}
			errs[i] = err.Error()
		})
	}
	wg.Wait()
	return errs
}

// mustRejectCorruptNode expects Open to report corruption and to modify only the lock and fault files. It returns
// the error message.
func mustRejectCorruptNode(t *testing.T, cfg Config) string {
	t.Helper()
	files := func() string {
		var b strings.Builder
		must(t, filepath.WalkDir(cfg.DataDir, func(path string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() && e.Name() != "lock" && e.Name() != clusterconfig.FaultFile {
				fmt.Fprintf(&b, "%s %x\n", path, sha256.Sum256(readAll(t, path)))
			}
			return err
		}))
		return b.String()
	}
	before := files()
	err := mustFailToOpen(t, time.Minute, cfg)[0]
	assertContains(t, err, "is corrupt", "The data was not modified", "To repair the")
	if after := files(); after != before {
		t.Errorf("Open failed with %q and modified files, want no changes\nbefore:\n%s\nafter:\n%s", err, before, after)
	}
	return err
}

func assertContains(t *testing.T, text string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(text, w) {
			t.Errorf("got %q, want it to contain %q", text, w)
		}
	}
}

// TestConflictingSettingsPreventBootstrap checks that all nodes report conflicting settings, and can form the
// cluster once the settings match.
func TestConflictingSettingsPreventBootstrap(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 2, 4, nil)
		other := c.config("n2")
		other.Retention = time.Hour
		for _, err := range mustFailToOpen(t, time.Minute, c.config("n1"), other) {
			assertContains(t, err, "conflicting cluster settings", "retention")
		}
		c.startAll()
		defer c.stopAll()
		c.waitForLeader(0)
	})
}

// TestRestartWithChangedAddresses checks that a restart may omit the list of initial nodes, or supply new addresses
// in it.
func TestRestartWithChangedAddresses(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		c.createSKU(c.waitForLeader(0), 0, "a")
		c.stopAll()

		full := c.base.InitialPeers
		c.base.InitialPeers = nil
		c.start("n1", "n2", "n3")
		c.createSKU(c.waitForLeader(0), 0, "b")
		c.stopAll()

		for _, p := range full {
			c.base.InitialPeers = append(c.base.InitialPeers, clusterconfig.Peer{ID: p.ID, Addr: "new-" + p.Addr})
		}
		c.addrPrefix = "new-"
		c.startAll()
		defer c.stopAll()
		c.createSKU(c.waitForLeader(0), 0, "c")
	})
}

// natNetwork is a network that redirects connections from one address to another.
type natNetwork struct {
	peerport.Network
	from, to string
}

// Dial implements Network.
func (n natNetwork) Dial(ctx context.Context, node, addr string) (net.Conn, error) {
	if addr == n.from {
		addr = n.to
	}
	return n.Network.Dial(ctx, node, addr)
}

// TestNodeBehindNAT checks that a node behind NAT reports the address that the other nodes know, and not its listen
// address.
func TestNodeBehindNAT(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		c.stop("n1")
		cfg := c.config("n1")
		cfg.InitialPeers, cfg.Listen = nil, "behind"
		cfg.Network = natNetwork{cfg.Network, "n1", "behind"}
		n, err := Open(t.Context(), cfg)
		must(t, err)
		c.nodes["n1"] = n
		if peer := n.status().PeerAddress; peer != "n1" {
			t.Errorf("the node says that its peer address is %s, want n1", peer)
		}
	})
}

// TestDirectoryOfAnotherCluster starts a node with the data directory of another cluster that has the same node
// IDs. That node must exit with an explanation, and the other nodes must keep running.
func TestDirectoryOfAnotherCluster(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		other := newTestCluster(t, 3, 1, nil)
		other.startAll()
		other.stopAll()

		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		c.stop("n2")
		wrong := c.config("n2")
		wrong.DataDir = other.config("n2").DataDir
		n, err := Open(context.Background(), wrong)
		must(t, err)
		assertContains(t, waitForFatal(t, n).Error(), "rejected data directory "+wrong.DataDir)
		must(t, n.Close(context.Background()))
		c.createSKU(c.waitForLeader(0), 0, "a")
		for _, n := range c.nodes {
			if len(n.Fatal()) > 0 {
				t.Errorf("%s stopped with %v, want it to keep running", n.ID(), <-n.Fatal())
			}
		}
	})
}
