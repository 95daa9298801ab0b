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

// openErrors opens nodes with their own configurations side by side, expects all
// to fail before timeout, and returns the errors.
func openErrors(t *testing.T, timeout time.Duration, cfgs ...Config) []string {
	t.Helper()
	errs := make([]string, len(cfgs))
	var wg sync.WaitGroup
	for i, cfg := range cfgs {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			n, err := Open(ctx, cfg)
			if err == nil {
				t.Errorf("%s was opened", cfg.NodeID)
				_ = n.Close(context.Background())
				return
			}
			errs[i] = err.Error()
		})
	}
	wg.Wait()
	return errs
}

// refusesDamage opens a damaged node, which must change no file but note why it ended, and returns the error.
func refusesDamage(t *testing.T, cfg Config) string {
	t.Helper()
	files := func() string {
		var b strings.Builder
		check(t, filepath.WalkDir(cfg.DataDir, func(path string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() && e.Name() != "lock" && e.Name() != clusterconfig.FaultFile {
				fmt.Fprintf(&b, "%s %x\n", path, sha256.Sum256(readAll(t, path)))
			}
			return err
		}))
		return b.String()
	}
	before := files()
	err := openErrors(t, time.Minute, cfg)[0]
	says(t, err, "is corrupt", "The data was not modified", "To repair the")
	if after := files(); after != before {
		t.Errorf("%s\nbefore:\n%s\nafter:\n%s", err, before, after)
	}
	return err
}

func says(t *testing.T, err string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(err, w) {
			t.Errorf("%q does not say %q", err, w)
		}
	}
}

// A cluster that can't form says so on all its nodes, and can be started again.
func TestNodesThatDontAgree(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 2, 4, nil)
		other := c.config("n2")
		other.Retention = time.Hour
		for _, err := range openErrors(t, time.Minute, c.config("n1"), other) {
			says(t, err, "conflicting cluster settings", "retention")
		}
		c.startAll()
		defer c.stopAll()
		c.leader(0)
	})
}

// Later starts may leave the list of initial nodes away, or give new addresses in it.
func TestAddressesOfALaterStart(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		c.put(c.leader(0), 0, "a")
		c.stopAll()

		full := c.base.Initial
		c.base.Initial = nil
		c.start("n1", "n2", "n3")
		c.put(c.leader(0), 0, "b")
		c.stopAll()

		for _, p := range full {
			c.base.Initial = append(c.base.Initial, clusterconfig.Peer{ID: p.ID, Addr: "new-" + p.Addr})
		}
		c.moved = "new-"
		c.startAll()
		defer c.stopAll()
		c.put(c.leader(0), 0, "c")
	})
}

// translated is a network in which dialling an address arrives at another one.
type translated struct {
	peerport.Network
	from, to string
}

// Dial implements Network.
func (n translated) Dial(ctx context.Context, node, addr string) (net.Conn, error) {
	if addr == n.from {
		addr = n.to
	}
	return n.Network.Dial(ctx, node, addr)
}

// A node behind a translation of addresses tells others the one that they know.
func TestTranslatedNode(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		c.stop("n1")
		cfg := c.config("n1")
		cfg.Initial, cfg.Listen = nil, "behind"
		cfg.Network = translated{cfg.Network, "n1", "behind"}
		n, err := Open(t.Context(), cfg)
		check(t, err)
		c.nodes["n1"] = n
		if peer := n.status().Peer; peer != "n1" {
			t.Errorf("the node says that its peer address is %s, want n1", peer)
		}
	})
}

// A node that is given the data directory of another cluster, with the same
// names in it, is told so and ends; the others go on.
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
		check(t, err)
		says(t, (<-n.Fatal()).Error(), "rejected data directory "+wrong.DataDir)
		check(t, n.Close(context.Background()))
		c.put(c.leader(0), 0, "a")
		for _, n := range c.nodes {
			if len(n.Fatal()) > 0 {
				t.Error(<-n.Fatal())
			}
		}
	})
}
