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
	self           shardrpc.NodeID
	node           shardrpc.Node
	backups        httpapi.Backups
	onSecretChange func(renew func(context.Context) error) // has renew called when the hash secret has changed
	busySKUs       func() []allocator.SKU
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

// historyNodes are the nodes that keep a history. Those of an older version can't.
func (b *backend) historyNodes() map[shardrpc.NodeID]shardrpc.Node {
	if b.members.Cluster().Format >= firstHistoryFormat {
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

// firstHistoryFormat is the format since which nodes keep a history.
const firstHistoryFormat = 4

// startAPI puts the router and the API before a backend and opens the gates.
func (s *Service) startAPI(b backend) error {
	shards := b.members.Cluster().Shards
	s.health = &health{acceptsPlain: s.security.certs.Plain(), shardCount: shards, self: b.self, node: b.node, directory: b.dispatcher.Directory()}
	a := &apiStack{Service: s, backend: b, routerMetrics: router.NewMetrics(s.Metrics), httpMetrics: httpapi.NewMetrics(s.Metrics)}
	a.consoleWatch = &console.Watch{Nodes: a.nodes}
	if b.node == nil {
		a.consoleWatch.Own = &s.consoleRecorder
	}
	// Who has a certificate of the cluster needs no token, and makes the first.
	a.access = access.New(b.members.Cluster, s.security.certs != nil && !s.security.certs.Plain())
	s.history = history.NewRecorder(history.Config{
		Self: cmp.Or(string(b.self), s.Addresses.HTTP), Shards: shards, Nodes: a.historyNodes, Zones: a.zones,
		Node: b.node, Store: s.historyStore.Load(), Log: s.log,
	})
	go s.history.Run(s.stopping)
	if b.onSecretChange != nil {
		b.onSecretChange(a.replaceRouter)
	}
	if err := a.replaceRouter(context.Background()); err != nil {
		return err
	}
	s.Metrics.MustRegister(newClusterCollector(s.health, func(ctx context.Context) (api.Cluster, error) { return a.router.Load().Nodes(ctx) }))
	go s.consoleRecorder.Run(console.Source{Requests: a.httpMetrics.Reservations, Durations: a.httpMetrics.Durations, Busy: b.busySKUs, Stock: a.readStock}, s.stopping)
	return nil
}

// apiStack is the router and the API before a backend.
type apiStack struct {
	*Service
	backend
	routerMetrics *router.Metrics
	httpMetrics   *httpapi.Metrics
	consoleWatch  *console.Watch
	access        *access.Control

	mu     sync.Mutex // one renewal at a time
	router atomic.Pointer[router.Router]
}

// readStock looks at a SKU for the recorder.
func (a *apiStack) readStock(ctx context.Context, sku string, strong bool) (router.Stock, error) {
	return a.router.Load().Stock(ctx, sku, strong)
}

// replaceRouter opens the gates to a router with the current hash secret, and waits until the one before
// has no request in flight.
func (a *apiStack) replaceRouter(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := router.New(router.Config{Members: a.members, Dispatcher: a.dispatcher, Levels: a.levels, Metrics: a.routerMetrics})
	data, ops := httpapi.New(httpapi.Config{
		Router: r, Metrics: a.httpMetrics, Log: a.log, Plain: a.security.certs.Plain(), Access: a.access, Traces: a.traces, History: a.history, Ending: a.stopping,
		Health: a.health, MetricsPage: metricsHandler(withClusterLabel(a.Metrics, a.members.Cluster().ID), a.log), Backups: a.backups, Node: a.self, Watch: a.consoleWatch, Demo: a.Demo,
	})
	a.data.gate.open(data)
	a.ops.gate.open(ops)
	if old := a.router.Swap(r); old != nil {
		return old.Drained(ctx)
	}
	return nil
}
