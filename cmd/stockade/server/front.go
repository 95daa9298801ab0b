package server

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"stockade/allocator"
	"stockade/internal/trace"
	"stockade/router"
	"stockade/router/access"
	"stockade/router/api"
	"stockade/router/console"
	"stockade/router/history"
	"stockade/router/httpapi"
	"stockade/shard/levels"
	"stockade/shard/shardrpc"
)

// backend is what the router of a service works with.
type backend struct {
	dispatcher *shardrpc.Dispatcher
	levels     *levels.Table
	members    router.Members
	traces     *trace.Exporter

	// A router alone has none of these:
	self     shardrpc.NodeID
	node     shardrpc.Node
	backups  httpapi.Backups
	onSecret func(renew func(context.Context) error) // has renew called when the hash secret has changed
	busy     func() []allocator.SKU
}

// nodes are all nodes of the cluster.
func (b *backend) nodes() map[shardrpc.NodeID]shardrpc.Node {
	all := make(map[shardrpc.NodeID]shardrpc.Node)
	for _, id := range b.dispatcher.Directory().Members() {
		if node, ok := b.dispatcher.Directory().Member(id); ok {
			all[id] = node
		}
	}
	return all
}

// keepers are the nodes that keep a history. Those of an older version can't.
func (b *backend) keepers() map[shardrpc.NodeID]shardrpc.Node {
	if b.members.Cluster().Format >= historyFormat {
		return b.nodes()
	}
	if b.node == nil {
		return nil
	}
	return map[shardrpc.NodeID]shardrpc.Node{b.self: b.node}
}

// zones returns the zone of each node.
func (b *backend) zones() map[shardrpc.NodeID]string {
	zones := make(map[shardrpc.NodeID]string)
	for _, member := range b.members.Cluster().Members {
		zones[member.ID] = member.Zone
	}
	return zones
}

// historyFormat is the format since which nodes keep a history.
const historyFormat = 4

// serve puts the router and the API before a backend and opens the gates.
func (s *Service) serve(b backend) error {
	shards := b.members.Cluster().Shards
	s.health = &health{plain: s.security.certs.Plain(), shards: shards, self: b.self, node: b.node, directory: b.dispatcher.Directory()}
	f := &front{Service: s, backend: b, requests: router.NewMetrics(s.Metrics), answers: httpapi.NewMetrics(s.Metrics)}
	f.watch = &console.Watch{Nodes: f.nodes}
	if b.node == nil {
		f.watch.Own = &s.recorder
	}
	// Who has a certificate of the cluster needs no token, and makes the first.
	f.access = access.New(b.members.Cluster, s.security.certs != nil && !s.security.certs.Plain())
	s.history = history.NewRecorder(history.Config{
		Self: cmp.Or(string(b.self), s.Addresses.HTTP), Shards: shards, Nodes: f.keepers, Zones: f.zones,
		Node: b.node, Store: s.store.Load(), Log: s.log,
	})
	go s.history.Run(s.stopped)
	if b.onSecret != nil {
		b.onSecret(f.renew)
	}
	if err := f.renew(context.Background()); err != nil {
		return err
	}
	s.Metrics.MustRegister(newOutlook(s.health, func(ctx context.Context) (api.Cluster, error) { return f.router.Load().Nodes(ctx) }))
	go s.recorder.Run(console.Source{Requests: f.answers.Reservations, Durations: f.answers.Durations, Busy: b.busy, Stock: f.stock}, s.stopped)
	return nil
}

// front is the router and the API before a backend.
type front struct {
	*Service
	backend
	requests *router.Metrics
	answers  *httpapi.Metrics
	watch    *console.Watch
	access   *access.Control

	mu     sync.Mutex // one renewal at a time
	router atomic.Pointer[router.Router]
}

// stock looks at a SKU for the recorder.
func (f *front) stock(ctx context.Context, sku string, strong bool) (router.Stock, error) {
	return f.router.Load().Stock(ctx, sku, strong)
}

// renew opens the gates to a router with the current hash secret, and waits until the one before
// has no request in flight.
func (f *front) renew(ctx context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := router.New(router.Config{Members: f.members, Dispatcher: f.dispatcher, Levels: f.levels, Metrics: f.requests})
	data, ops := httpapi.New(httpapi.Config{
		Router: r, Metrics: f.answers, Log: f.log, Plain: f.security.certs.Plain(), Access: f.access, Traces: f.traces, History: f.history, Ending: f.stopped,
		Health: f.health, MetricsPage: metricsPage(ofCluster(f.Metrics, f.members.Cluster().ID), f.log), Backups: f.backups, Node: f.self, Watch: f.watch, Demo: f.Demo,
	})
	f.data.gate.open(data)
	f.ops.gate.open(ops)
	if old := f.router.Swap(r); old != nil {
		return old.Drained(ctx)
	}
	return nil
}
