package shard

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/wal"
	"stockade/shard/transport/peerhttp"
	"stockade/shard/transport/peernet"
)

// A node ends before it would answer from data that is damaged or differs from the others'. Who watches it
// mostly comes too late to see why, so the reason is kept in its data directory, and told to the other nodes.

// stateMachineError is why the state machine of a shard can't go on.
type stateMachineError struct {
	shard allocator.ShardID
	error
}

// Unwrap gives the reason.
func (e *stateMachineError) Unwrap() error { return e.error }

// NeedsHelp reports whether a node that ended for this reason would end again after a restart: its data is damaged
// or differs from that of the others, or it is the copy of a node that runs.
func NeedsHelp(err error) bool {
	var damage *wal.DamageError
	return errors.As(err, &damage) || errors.Is(err, peernet.ErrTwin)
}

// saveFault writes down why the node ends, if that is damage or a broken promise.
func (n *Node) saveFault(err error) {
	cfg := &n.cfg
	f := shardrpc.Fault{Reason: err.Error(), At: cfg.Clock.Wall().UTC()}
	var broken *stateMachineError
	var damage *wal.DamageError
	switch {
	case errors.Is(err, format.ErrUnknown), wal.Unread(err): // an older program was started, or by another user
		return
	case errors.As(err, &broken):
		f.Shard = &broken.shard
	case !errors.As(err, &damage):
		return
	default:
		f.Data = true
	}
	for i := range cfg.Shards {
		if damage != nil && strings.HasPrefix(damage.Path, clusterconfig.ReplicaDir(cfg.DataDir, i)) {
			shard := allocator.ShardID(i)
			f.Shard = &shard
		}
	}
	n.shutdown.fault.Store(&f)
	if previous := clusterconfig.Fault(cfg.DataDir); previous != nil && !previous.Data && f.Data {
		return // nobody has seen to that yet, and it is worse
	}
	if err := clusterconfig.KeepFault(cfg.DataDir, &f); err != nil {
		cfg.Logger.Error("cannot save the exit reason to the data directory", "error", err)
	}
}

// clearDataFault forgets damage when the node has opened all that it has.
func (n *Node) clearDataFault() error {
	if f := clusterconfig.Fault(n.cfg.DataDir); f != nil && f.Data {
		n.log.Info("previous data fault is resolved", "was", f.Reason)
		return os.Remove(filepath.Join(n.cfg.DataDir, clusterconfig.FaultFile))
	}
	return nil
}

// faultReport is what a node tells the others when it ends over a fault: nobody can ask it then.
type faultReport struct {
	Cluster string          `json:"Cluster"`
	Node    shardrpc.NodeID `json:"Node"`
	Fault   shardrpc.Fault  `json:"Fault"`
}

const faultReportPath = "/ended"

// sendFaultReport tells the others of a fault, if there is one. The node's own connections may be closed.
func (n *Node) sendFaultReport() {
	f, peers := n.shutdown.fault.Load(), n.publishedPeers.Load()
	if f == nil || peers == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), exitNoticeTimeout)
	defer cancel()
	var sends sync.WaitGroup
	for _, p := range peers.list() {
		sends.Go(func() {
			c := peerhttp.NewClient(func(ctx context.Context) (net.Conn, error) { return n.cfg.Network.Dial(ctx, string(p.ID), p.Addr) })
			defer c.CloseIdleConnections()
			_, _ = peerhttp.Call[struct{}](ctx, c, faultReportPath, faultReport{n.Cluster().ID, n.cfg.NodeID, *f}) // it may be down, or older
		})
	}
	sends.Wait()
}

func (n *Node) handleFaultReport(ctx context.Context, report faultReport) (struct{}, error) {
	if err := clusterconfig.CallerOf(ctx).CheckNode(string(report.Node)); err != nil {
		return struct{}{}, err
	}
	if c := n.Cluster(); c != nil && c.ID == report.Cluster {
		if _, member := c.Member(report.Node); member {
			n.peerFaults.Store(report.Node, &report.Fault)
		}
	}
	return struct{}{}, nil
}

// peerFaults are the faults of other nodes, by their ids, until they serve again.
type peerFaults struct{ sync.Map }

func (p *peerFaults) all() (all map[shardrpc.NodeID]*shardrpc.Fault) {
	for node, f := range p.Range {
		if all == nil {
			all = make(map[shardrpc.NodeID]*shardrpc.Fault)
		}
		all[node.(shardrpc.NodeID)] = f.(*shardrpc.Fault)
	}
	return all
}

// clearRecovered forgets the faults of nodes that have replicas again.
func (p *peerFaults) clearRecovered(others []shardrpc.Status) {
	for i := range others {
		if s := &others[i]; len(s.Shards) > 0 && (s.Fault == nil || !s.Fault.Data) {
			p.Delete(s.Node)
		}
	}
}

// faultCollector reports the fault that is kept, for each shard that it concerns. It is a counter, because
// what it tells has happened; deleting the file starts it anew.
type faultCollector struct {
	dataDir string
	shards  int
	desc    *prometheus.Desc
}

func newFaultCollector(cfg *Config) *faultCollector {
	return &faultCollector{cfg.DataDir, cfg.Shards, prometheus.NewDesc("stockade_invariant_violations_total",
		"Despite its name, this metric is either 0 or 1. It is 1 if an earlier run of this node exited because an internal consistency check failed. The node records the failure in "+clusterconfig.FaultFile+" in its data directory. The value returns to 0 when you delete that file.",
		[]string{"shard"}, nil)}
}

// Describe implements prometheus.Collector.
func (c *faultCollector) Describe(ch chan<- *prometheus.Desc) { ch <- c.desc }

// Collect implements prometheus.Collector.
func (c *faultCollector) Collect(ch chan<- prometheus.Metric) {
	f := clusterconfig.Fault(c.dataDir)
	for i := range c.shards {
		shard := allocator.ShardID(i)
		violated := f != nil && !f.Data && (f.Shard == nil || *f.Shard == shard)
		ch <- prometheus.MustNewConstMetric(c.desc, prometheus.CounterValue, float64(oneIf(violated)), shardLabel(shard))
	}
}
