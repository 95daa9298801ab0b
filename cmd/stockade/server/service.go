// Package server runs nodes and routers: it opens their ports, starts what is behind them, and stops
// all in order. DESIGN.md has the goroutines.
package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/certs"
	"stockade/router/console"
	"stockade/router/history"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
)

// Service is one node with its HTTP servers, or a router without a node. Its process opens it; then
// start it, before the process drains and closes it.
type Service struct {
	Addresses       Addresses            // where it listens
	Metrics         *prometheus.Registry // what /metrics shows
	configuredAddrs Addresses            // as the settings have them: with names, and with 0 for any port
	Demo            http.Handler         // for the console, set before the start; nil: this is no demo

	process *Process
	log     *slog.Logger
	config  shard.Config // of the node, if it is one

	security  *portSecurity
	listeners []net.Listener // http, ops and, for a node, peer
	data, ops *httpServer

	health          *health
	consoleRecorder console.Recorder
	history         *history.Recorder             // set when it serves
	historyStore    atomic.Pointer[history.Store] // of a node
	gossip          *gossipService                // nil when gossip is off
	// closeBackend stops what is behind the HTTP servers: it completes requests in flight,
	// transfers leadership, and closes. ctx bounds the first two.
	closeBackend func(ctx context.Context) error

	stopping chan struct{} // closed when the stop begins: later errors are no failures
}

// openService opens the listeners whose addresses are set, with TLS if there are certificates.
// Until the service is started, the HTTP ports answer "not ready".
func (p *Process) openService(ctx context.Context, configured Addresses, tlsCerts *certs.Certs) (*Service, error) {
	s := &Service{
		process: p, log: p.Log, Metrics: NewRegistry(p.version), stopping: make(chan struct{}), configuredAddrs: configured,
	}
	s.security = newPortSecurity(tlsCerts, s.Metrics, p.Log)
	if err := s.listen(ctx, configured); err != nil {
		s.closeListeners()
		return nil, err
	}
	s.data = newDataServer(s.listeners[0], s.security)
	s.ops = newOpsServer(s.listeners[1], s.security)
	for _, server := range []*httpServer{s.data, s.ops} {
		server.start()
		go s.forwardFailure(server.failed)
	}
	if tlsCerts != nil {
		if tlsCerts.Plain() {
			s.log.Warn("also accepting connections without TLS; restart without --accept-plain once all nodes, routers and clients use TLS")
		}
		var loggedExpiry time.Time // the end that the log has
		go s.reloadPeriodically("certificates", func() ([]any, error) {
			changed, err := tlsCerts.Reload()
			if end := tlsCerts.Ends(); time.Now().After(end) && !end.Equal(loggedExpiry) {
				loggedExpiry = end
				s.log.Error("cannot establish new connections: "+certs.ErrEnded.Error(), "end", end)
			}
			if !changed {
				return nil, err
			}
			return []any{"end", tlsCerts.Ends()}, err
		})
	}
	p.services = append(p.services, s)
	return s, nil
}

func (s *Service) listen(ctx context.Context, configured Addresses) error {
	for _, port := range []struct {
		name, addr string
		chosen     *string
	}{{"http", configured.HTTP, &s.Addresses.HTTP}, {"ops", configured.Ops, &s.Addresses.Ops}, {"peer", configured.Peer, &s.Addresses.Peer}} {
		if port.addr == "" {
			continue
		}
		l, err := listen(ctx, port.name, port.addr)
		if err != nil {
			return err
		}
		s.listeners = append(s.listeners, l)
		*port.chosen = l.Addr().String()
	}
	return nil
}

// closeListeners closes the listeners that no server has taken over.
func (s *Service) closeListeners() {
	for _, l := range s.listeners {
		_ = l.Close() // the error that led here matters more
	}
}

// StartNode starts the node behind the HTTP servers. initial are the first nodes of its cluster, if the
// settings don't name them. The order matters:
//
//  1. The listeners are open already (OpenNode, and the gossip's): a port in use is
//     reported before anything runs, and free ports are known before the node advertises
//     them.
//  2. The node, with its data directory and its replicas. It may wait for other nodes. Then
//     the gossip, which needs the cluster's ID.
//  3. The router, which calls this node directly and others through their clients, as the
//     node's own dispatcher does.
//  4. The HTTP handlers, last.
//
// After an error the caller must still stop the service.
func (s *Service) StartNode(ctx context.Context, initial ...clusterconfig.Peer) error {
	cfg := s.config
	if len(initial) > 0 {
		cfg.Initial = initial
	}
	cfg.Listen = s.Addresses.Peer
	if err := s.setAdvertisedAddrs(&cfg); err != nil {
		return err
	}
	cfg.Network = s.security.peerNetwork(s.listeners[2])
	cfg.Metrics, cfg.Logger, cfg.Version = s.Metrics, s.log, s.process.version
	cfg.Movable, cfg.Samples, cfg.Memory = s.gossip != nil, s.consoleRecorder.Since, s.process.memory.Used
	cfg.History = func(ctx context.Context, request []byte) ([]byte, error) {
		return s.historyStore.Load().Answer(ctx, request)
	}
	if err := s.gossip.open(ctx); err != nil {
		return err
	}
	node, err := shard.Open(ctx, cfg)
	if err != nil {
		return err
	}
	s.closeBackend = func(ctx context.Context) error {
		defer cfg.Traces.Flush(ctx)
		return errors.Join(node.Close(ctx), s.historyStore.Load().Close())
	}
	store, err := history.OpenStore(cfg.DataDir, s.log) // it is this node's by now
	if err != nil {
		return err
	}
	s.historyStore.Store(store)
	s.log = s.log.With("node", string(node.ID()))
	go s.forwardFailure(node.Fatal())
	if err := s.gossip.startForNode(s, node); err != nil {
		return err
	}
	return s.startAPI(backend{
		dispatcher: node.Dispatcher(), levels: node.LevelTable(), members: node,
		self: node.ID(), node: node.Local(), backups: nodeBackups{node}, onSecretChange: node.OnSecret, busySKUs: node.Busy, traces: cfg.Traces,
	})
}

// setAdvertisedAddrs fills in the HTTP addresses that the node tells to others, where none are set.
func (s *Service) setAdvertisedAddrs(cfg *shard.Config) (err error) {
	if cfg.HTTP == "" {
		cfg.HTTP, err = advertisedAddr(s.Addresses.HTTP, s.configuredAddrs.HTTP)
	}
	if cfg.Ops == "" && err == nil {
		cfg.Ops, err = advertisedAddr(s.Addresses.Ops, s.configuredAddrs.Ops)
	}
	if err == nil {
		cfg.Address, err = advertisedAddr(s.Addresses.Peer, "")
	}
	if err == nil {
		s.security.warnIfNotCovered(cfg.HTTP, cfg.Ops)
	}
	return err
}

// forwardFailure reports a part's failure, unless the service is being stopped.
func (s *Service) forwardFailure(failed <-chan error) {
	select {
	case err := <-failed:
		select {
		case s.process.failures <- err:
		case <-s.stopping:
		}
	case <-s.stopping:
	}
}

// The stop reverses the start, in three steps, because in dev no node may close while another
// has requests in flight:
//
//   1. leave: /readyz fails, and each answer closes its connection. Requests are taken as before,
//      because load balancers need some seconds to notice.
//   2. drain: the listener closes, and requests in flight complete.
//   3. close: the node transfers its leaderships and closes. The administration port closes
//      last, so that probes can observe the stop.
//
// The last two are graceful until ctx ends, and cut off what is left.

// markStopping reports whether there may be load balancers that have to notice.
func (s *Service) markStopping() (behindLoadBalancer bool) {
	s.data.gate.closeConnections.Store(true)
	if s.health == nil {
		return false
	}
	s.health.stopping.Store(true)
	return s.health.behindLoadBalancer.Load()
}

func (s *Service) drain(ctx context.Context) error {
	close(s.stopping)
	s.markStopping() // a service that is killed has not done so yet
	if err := s.data.stop(ctx); err != nil {
		return fmt.Errorf("some in-flight requests were aborted: %w", err)
	}
	return nil
}

func (s *Service) close(ctx context.Context) error {
	var errs []error
	if s.history != nil {
		s.history.Wait() // it still tells the nodes
	}
	if s.closeBackend != nil {
		errs = append(errs, s.closeBackend(ctx))
	}
	errs = append(errs, s.gossip.close()) // last: it announces the new leaders
	errs = append(errs, s.ops.stop(ctx))
	s.closeListeners()
	return errors.Join(errs...)
}
