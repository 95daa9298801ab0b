// Package dev runs a whole cluster in one process, to try things out.
package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/server"
	"stockade/cmd/stockade/settings"
	"stockade/internal/platform"
	"stockade/internal/sleep"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

const (
	// portStep is the distance between the ports of the nodes: 8400, 8410, 8420.
	portStep = 10
	// createRetryInterval is the time between attempts to create a SKU while a shard
	// elects its leader.
	createRetryInterval = 100 * time.Millisecond
)

// cluster is a cluster in one process.
type cluster struct {
	*server.Process
	settings     settings.Values
	dir          *dataDir
	nodes        []node
	initialPeers []clusterconfig.Peer
	admin        *admin.Client // of the first node
}

// node is one of its nodes.
type node struct {
	settings settings.Values // as for stockade node
	service  *server.Service // nil: it was killed
}

// Run runs a cluster until ctx ends. It writes to out what to try, and to log what happens.
func Run(ctx context.Context, s settings.Values, version string, out, log io.Writer) error {
	platform.AllowLateWakeups(s.Span("timer-slack"))
	dir, err := openDataDir(s.Text("data-dir"))
	if err != nil {
		return err
	}
	defer dir.close()
	var advice string
	if inContainerImage {
		s, advice = adaptToContainer(s)
	}
	if !s.Given("peer") {
		if s, err = withDefaultPeerPort(s); err != nil {
			return err
		}
	}
	if s.Yes("demo") && !s.Given("in-use") {
		s = s.With("in-use", s.Text("shards")) // so that units are seen to move
	}
	c := &cluster{Process: server.New(s, version, log), settings: s, dir: dir}
	if removed := removeLeftovers(); len(removed) > 0 {
		// By default dev logs only warnings and errors, and this is about
		// deleted data.
		c.Log.Warn("removed temporary directories left by killed runs", "directories", removed)
	}
	return c.Run(ctx, c.start, func(starting context.Context) error {
		if err := c.createSeedSKUs(starting); err != nil {
			return err
		}
		if s.Yes("demo") {
			if err := c.startDemo(ctx); err != nil {
				return err
			}
		}
		return c.printBanner(out, version, advice)
	})
}

// withDefaultPeerPort has the peer port two above that of HTTP, as the defaults have it, but always on loopback.
func withDefaultPeerPort(s settings.Values) (settings.Values, error) {
	host, port, err := net.SplitHostPort(s.Text("http"))
	if err != nil {
		return s, fmt.Errorf("invalid --http: %w", err)
	}
	if !net.ParseIP(host).IsLoopback() {
		host = "127.0.0.1"
	}
	peer, err := server.PortAbove(net.JoinHostPort(host, port), 2)
	return s.With("peer", peer), err
}

// start opens the ports of all nodes first, because the list of initial
// nodes has all their addresses. Then it starts all nodes at once, because at
// the first start they wait for each other.
func (c *cluster) start(ctx context.Context) error {
	count, err := c.nodeCount()
	if err != nil {
		return err
	}
	for i := range count {
		s, err := c.nodeSettings(i)
		if err != nil {
			return err
		}
		c.nodes = append(c.nodes, node{settings: s})
		if err = c.openNode(ctx, i); err != nil && i > 0 {
			err = fmt.Errorf("node %s (each additional node listens %d ports higher): %w", nodeID(i), portStep, err)
		}
		if err != nil {
			return err
		}
		addrs := c.nodes[i].service.Addresses
		c.initialPeers = append(c.initialPeers, clusterconfig.Peer{ID: shardrpc.NodeID(nodeID(i)), Addr: addrs.Peer})
		// If it is killed and started again, it has the same ports.
		c.nodes[i].settings = s.With("http", addrs.HTTP).With("ops", addrs.Ops).With("peer", addrs.Peer)
	}
	if err := c.startNodes(ctx); err != nil {
		return err
	}
	c.admin = admin.New("http://"+dialableAddr(c.nodes[0].service.Addresses.Ops), http.DefaultClient)
	for i := range c.nodes[1:] {
		c.nodes[i+1].service.Meet(c.nodes[0].service.Addresses.Gossip)
	}
	return nil
}

// nodeSettings are the settings of node i as stockade node would have them. Each port that is not 0 is
// above that of the node before.
func (c *cluster) nodeSettings(i int) (settings.Values, error) {
	s := c.settings.For(settings.ForNode).With("id", nodeID(i)).With("data-dir", c.nodeDir(i))
	for _, port := range []string{"http", "ops", "peer", "gossip"} {
		if s.Text(port) == "" {
			continue // no gossip
		}
		addr, err := server.PortAbove(s.Text(port), portStep*i)
		if err != nil {
			return nil, err
		}
		s = s.With(port, addr)
	}
	return s, nil
}

// openNode opens the ports of node i.
func (c *cluster) openNode(ctx context.Context, i int) error {
	s, err := c.OpenNode(ctx, c.nodes[i].settings)
	if err != nil {
		return err
	}
	if c.settings.Yes("demo") {
		s.Demo = c.nodeControlHandler(i)
	}
	c.nodes[i].service = s
	return nil
}

func (c *cluster) startNodes(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(c.nodes))
	var all sync.WaitGroup
	for i := range c.nodes {
		all.Go(func() {
			if errs[i] = c.nodes[i].service.StartNode(ctx, c.initialPeers...); errs[i] != nil {
				cancel() // the others need not wait for this one
			}
		})
	}
	all.Wait()
	for _, err := range errs {
		if err != nil && !errors.Is(err, context.Canceled) {
			return err // the first cause
		}
	}
	return errors.Join(errs...)
}

func nodeID(i int) string { return "n" + strconv.Itoa(i+1) }

func (c *cluster) nodeDir(i int) string { return filepath.Join(c.dir.path, nodeID(i)) }

// nodeCount is how many nodes to run: as many as an existing data directory has.
func (c *cluster) nodeCount() (int, error) {
	wanted, found := c.settings.Number("nodes"), 0
	for i := range settings.MaxDevNodes {
		_, ok, err := clusterconfig.Inspect(c.nodeDir(i))
		if err != nil {
			return 0, err
		}
		if ok {
			found++
		}
	}
	if found != 0 && found != wanted && c.settings.Given("nodes") {
		return 0, fmt.Errorf("the data directory %s contains a cluster of %d nodes, but --nodes is %d: use --nodes %d or a different directory", c.dir.path, found, wanted, found)
	}
	return cmp.Or(found, wanted), nil
}

// createSeedSKUs creates the SKUs that do not exist yet, through the API.
func (c *cluster) createSeedSKUs(ctx context.Context) error {
	for _, s := range c.settings.Seeds("seed") {
		err := c.createSKU(ctx, string(s.SKU), int64(s.Units))
		if p, ok := errors.AsType[*admin.Problem](err); ok && p.Status == http.StatusUnauthorized {
			c.Log.Warn("skipped --seed because the cluster requires authentication; create the SKUs with stockade sku put and an API token")
			return nil
		}
		if err != nil {
			return fmt.Errorf("cannot create SKU %s: %w", s.SKU, err)
		}
	}
	return nil
}

// createSKU creates a SKU, and retries until that is answered. That it exists is fine: an earlier
// start created it.
func (c *cluster) createSKU(ctx context.Context, sku string, units int64) error {
	put := admin.Request{
		Method: http.MethodPut, Path: "/v1/skus/" + sku,
		Header: map[string]string{"If-None-Match": "*", "Idempotency-Key": client.NewKey()},
		Body:   api.PutSKURequest{OnHand: &units},
	}
	for {
		_, err := c.admin.Do(ctx, put)
		problem, ok := errors.AsType[*admin.Problem](err)
		switch {
		case !ok:
			return err
		case problem.Status == http.StatusPreconditionFailed || problem.Code == "sku-exists":
			return nil
		case !problem.Retryable:
			return err
		}
		if !sleep.For(ctx, createRetryInterval) {
			return ctx.Err()
		}
	}
}

// printBanner prints the addresses and commands to paste.
func (c *cluster) printBanner(w io.Writer, version, advice string) error {
	found, _, err := clusterconfig.Inspect(c.nodeDir(0))
	if err != nil {
		return err
	}
	first := c.nodes[0].service.Addresses
	first.HTTP, first.Ops = dialableAddr(first.HTTP), dialableAddr(first.Ops)
	where := c.dir.path
	if c.dir.temporary {
		where += " (deleted on exit)"
	}
	shell := "another terminal"
	if runtime.GOOS == "windows" {
		shell = "Git Bash" // its own shells quote in another way
	}
	sku, create := "demo", fmt.Sprintf("  curl -sS -X PUT http://%s/v1/skus/demo -H 'Content-Type: application/json' -d '{\"on_hand\":1000}'\n", first.Ops)
	if seeds := c.settings.Seeds("seed"); len(seeds) > 0 {
		sku, create = string(seeds[0].SKU), ""
	}
	demo := "To watch a simulated flash sale, restart with --demo."
	if c.settings.Yes("demo") {
		demo = "A demo flash sale is running. Open the console to watch it."
	}
	_, err = fmt.Fprintf(w, `Stockade %s is ready: %s, %s, data in %s

  Console     http://%s  (open in a browser)
  Data port   http://%s
  Admin port  http://%s

%s

To reserve a unit, confirm the reservation and check the remaining stock, paste
these commands into %s:

%s%s%s
Press Ctrl-C to stop.
`, version, formatCount(len(c.nodes), "node"), formatCount(found.Cluster.Used(), "active shard"), where, first.Ops, first.HTTP, first.Ops, demo, shell, create, exampleCurlCommands(first.HTTP, sku), advice)
	return err
}

// formatCount is a number of things.
func formatCount(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.Itoa(n) + " " + noun
}

// exampleCurlCommands are three commands that work when pasted one after the other.
func exampleCurlCommands(addr, sku string) string {
	return fmt.Sprintf(`  id=$(curl -sS http://%[1]s/v1/reservations -H 'Content-Type: application/json' -H "Idempotency-Key: $(date +%%s)" -d '{"sku":"%[2]s","quantity":1}' | sed -n 's/.*"id":"\([^"]*\)".*/\1/p')
  curl -sS -X POST "http://%[1]s/v1/reservations/$id/confirm"
  curl -sS http://%[1]s/v1/skus/%[2]s/availability
`, addr, sku)
}
