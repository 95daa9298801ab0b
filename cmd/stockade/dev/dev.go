// Package dev implements "stockade dev", which runs a whole cluster in one process for development and evaluation.
package dev

import (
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
	"sync/atomic"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/server"
	"stockade/cmd/stockade/settings"
	"stockade/internal/platform"
	"stockade/internal/sleep"
	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

const (
	// portOffsetPerNode is the distance between the ports of the nodes: 8400, 8410, 8420.
	portOffsetPerNode = 10
	// createSKURetryInterval is the time between attempts to create a SKU while a shard elects its leader.
	createSKURetryInterval = 100 * time.Millisecond
)

// cluster is a development cluster whose nodes all run in this process.
type cluster struct {
	*server.Process
	settings       settings.Values
	dir            *dataDir
	nodes          []node
	initialPeers   []clusterconfig.Peer
	firstNodeAdmin *admin.Client // A client for the first node's admin port.
	clock          *Clock        // The nodes use it only if dir is temporary.
	isSeeded       atomic.Bool
}

// node is one node of the development cluster.
type node struct {
	settings settings.Values // The settings that "stockade node" would have.
	service  *server.Service // Nil while the node is killed.
}

// Run runs a development cluster until ctx is canceled. It writes the startup banner to out and the log to log.
func Run(ctx context.Context, s settings.Values, version string, out, log io.Writer) error {
	platform.SetTimerSlack(s.Duration("timer-slack"))
	dir, err := openDataDir(s.Text("data-dir"))
	if err != nil {
		return err
	}
	defer dir.removeIfTemporary()
	var advice string
	if inContainerImage {
		s, advice = adaptToContainer(s)
	}
	if !s.IsSet("peer") {
		if s, err = withDefaultPeerPort(s); err != nil {
			return err
		}
	}
	if s.Bool("demo") && !s.IsSet("in-use") {
		s = s.With("in-use", s.Text("shards")) // The demo shows transfers between shards.
	}
	c := &cluster{Process: server.NewProcess(s, version, log), settings: s, dir: dir, clock: NewClock()}
	if removed := removeAbandonedTempDirs(); len(removed) > 0 {
		// This is a warning because data was deleted, and because dev hides the info level by default.
		c.Log.Warn("removed temporary directories left by killed runs", "directories", removed)
	}
	c.Announce = func() error { return c.printBanner(out, version, advice) }
	return c.Run(ctx, c.start, func(starting context.Context) error {
		if err := c.createSeedSKUs(starting); err != nil {
			return err
		}
		c.isSeeded.Store(true)
		if s.Bool("demo") {
			return c.startDemo(ctx)
		}
		return nil
	})
}

// withDefaultPeerPort returns the settings with the peer port set to the data port plus 2, as in the defaults. The
// peer port always listens on a loopback address.
func withDefaultPeerPort(s settings.Values) (settings.Values, error) {
	host, port, err := net.SplitHostPort(s.Text("http"))
	if err != nil {
		return s, fmt.Errorf("invalid --http: %w", err)
	}
	if !net.ParseIP(host).IsLoopback() {
		host = "127.0.0.1"
	}
	peer, err := server.AddToPort(net.JoinHostPort(host, port), 2)
	return s.With("peer", peer), err
}

// start opens the ports of all nodes and then starts the nodes concurrently. The ports come first because the list
// of initial nodes contains every peer address. The start is concurrent because the nodes of a new cluster wait for
// each other.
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
		if err = c.openNodePorts(ctx, i); err != nil && i > 0 {
			err = fmt.Errorf("node %s (each additional node listens %d ports higher): %w", nodeID(i), portOffsetPerNode, err)
		}
		if err != nil {
			return err
		}
		addrs := c.nodes[i].service.Addresses
		c.initialPeers = append(c.initialPeers, clusterconfig.Peer{ID: shardrpc.NodeID(nodeID(i)), Addr: addrs.Peer})
		// Pin the addresses, so that a killed node restarts on the same ports.
		c.nodes[i].settings = s.With("http", addrs.HTTP).With("ops", addrs.Ops).With("peer", addrs.Peer)
	}
	if err := c.startNodes(ctx); err != nil {
		return err
	}
	c.firstNodeAdmin = admin.New("http://"+dialableAddr(c.nodes[0].service.Addresses.Ops), http.DefaultClient)
	for i := range c.nodes[1:] {
		c.nodes[i+1].service.AddGossipPeer(c.nodes[0].service.Addresses.Gossip)
	}
	return nil
}

// nodeSettings returns the settings that "stockade node" would have for node i. Each nonzero port is portOffsetPerNode
// higher than that of the previous node.
func (c *cluster) nodeSettings(i int) (settings.Values, error) {
	s := c.settings.WithMissingDefaultsFrom(settings.ForNode).With("id", nodeID(i)).With("data-dir", c.nodeDir(i))
	for _, port := range []string{"http", "ops", "peer", "gossip"} {
		if s.Text(port) == "" {
			continue // Gossip is off.
		}
		addr, err := server.AddToPort(s.Text(port), portOffsetPerNode*i)
		if err != nil {
			return nil, err
		}
		s = s.With(port, addr)
	}
	return s, nil
}

// openNodePorts opens the ports of node i, without starting the node.
func (c *cluster) openNodePorts(ctx context.Context, i int) error {
	s, err := c.OpenNode(ctx, c.nodes[i].settings)
	if err != nil {
		return err
	}
	s.Dev.IsSeeded = c.isSeeded.Load
	if c.dir.temporary {
		s.Dev.Clock = c.clock
	}
	if c.settings.Bool("demo") {
		s.Dev.NodeControlHandler = c.nodeControlHandler(i)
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
			errs[i] = c.startNode(ctx, i)
			if errs[i] != nil {
				cancel() // The other nodes must stop waiting for this one.
			}
		})
	}
	all.Wait()
	for _, err := range errs {
		if err != nil && !errors.Is(err, context.Canceled) {
			return err // Prefer the root cause to the cancellations that it triggered.
		}
	}
	return errors.Join(errs...)
}

// startNode starts node i, whose ports must be open.
func (c *cluster) startNode(ctx context.Context, i int) error {
	service := c.nodes[i].service
	if err := service.StartNode(ctx, c.initialPeers...); err != nil {
		return err
	}
	c.clock.AddNode(i, service.Node())
	return nil
}

func nodeID(i int) string { return "n" + strconv.Itoa(i+1) }

func (c *cluster) nodeDir(i int) string { return filepath.Join(c.dir.path, nodeID(i)) }

// nodeCount returns the number of nodes to run. That is the number of nodes in the data directory or, for a new
// cluster, the result of newNodeCount.
func (c *cluster) nodeCount() (int, error) {
	wanted, found := c.settings.Int("nodes"), 0
	for i := range settings.MaxDevNodes {
		_, ok, err := clusterconfig.Inspect(c.nodeDir(i))
		if err != nil {
			return 0, err
		}
		if ok {
			found++
		}
	}
	if found == 0 {
		return newNodeCount(c.settings)
	}
	if found != wanted && c.settings.IsSet("nodes") {
		return 0, fmt.Errorf("the data directory %s contains a cluster of %s, but --nodes is %d: use --nodes %d or a different directory",
			c.dir.path, wording.Count(found, "node"), wanted, found)
	}
	return found, nil
}

// newNodeCount returns the number of nodes of a new cluster. By default, there is one node for each replica of a shard.
func newNodeCount(s settings.Values) (int, error) {
	nodes, replicas := s.Int("nodes"), s.Int("replicas")
	if !s.IsSet("nodes") {
		return replicas, nil
	}
	if replicas > clusterconfig.DefaultReplicas && nodes < replicas {
		return 0, fmt.Errorf("cannot create a cluster with %d replicas per shard, because --nodes is %d: use --nodes %[1]d, or omit --replicas",
			replicas, nodes)
	}
	return nodes, nil
}

// createSeedSKUs creates the SKUs in --seed that do not exist yet, through the admin API.
func (c *cluster) createSeedSKUs(ctx context.Context) error {
	for _, s := range c.settings.SeedSKUs("seed") {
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

// createSKU creates a SKU, and retries after retryable API errors. It succeeds if the SKU already exists, because
// an earlier run may have created it.
func (c *cluster) createSKU(ctx context.Context, sku string, units int64) error {
	put := admin.Request{
		Method: http.MethodPut, Path: "/v1/skus/" + sku,
		Header: map[string]string{"If-None-Match": "*", "Idempotency-Key": client.NewKey()},
		Body:   api.PutSKURequest{OnHand: &units},
	}
	for {
		_, err := c.firstNodeAdmin.Do(ctx, put)
		problem, ok := errors.AsType[*admin.Problem](err)
		switch {
		case !ok:
			return err
		case problem.Status == http.StatusPreconditionFailed || problem.Code == "sku-exists":
			return nil
		case !problem.Retryable:
			return err
		}
		if !sleep.For(ctx, createSKURetryInterval) {
			return ctx.Err()
		}
	}
}

// printBanner prints the cluster's addresses and example commands that the user can paste.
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
		shell = "Git Bash" // The native Windows shells use different quoting.
	}
	sku, create := "demo", fmt.Sprintf("  curl -sS -X PUT http://%s/v1/skus/demo -H 'Content-Type: application/json' -d '{\"on_hand\":1000}'\n", first.Ops)
	if seeds := c.settings.SeedSKUs("seed"); len(seeds) > 0 {
		sku, create = string(seeds[0].SKU), ""
	}
	demo := "To watch a simulated flash sale, restart with --demo."
	if c.settings.Bool("demo") {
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
`, version, wording.Count(len(c.nodes), "node"), wording.Count(found.Cluster.ActiveShards(), "active shard"), where,
		first.Ops, first.HTTP, first.Ops, demo, shell, create, exampleCurlCommands(first.HTTP, sku), advice)
	return err
}

// exampleCurlCommands returns shell commands that reserve a unit, confirm the reservation and read the
// availability.
func exampleCurlCommands(addr, sku string) string {
	return fmt.Sprintf(`  id=$(curl -sS http://%[1]s/v1/reservations -H 'Content-Type: application/json' -H "Idempotency-Key: $(date +%%s)" -d '{"sku":"%[2]s","quantity":1}' | sed -n 's/.*"id":"\([^"]*\)".*/\1/p')
  curl -sS -X POST "http://%[1]s/v1/reservations/$id/confirm"
  curl -sS http://%[1]s/v1/skus/%[2]s/availability
`, addr, sku)
}
