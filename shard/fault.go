package shard

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/wal"
	"stockade/shard/transport/peerhttp"
	"stockade/shard/transport/peernet"
)

// A node exits rather than serve data that is corrupt or differs from the other replicas. Operators usually look
// only after the process is gone, so the node saves the reason in its data directory and reports it to the other
// nodes.

// stateMachineError is a fatal error in the state machine of a shard.
type stateMachineError struct {
	shard allocator.ShardID
	error
}

// Unwrap returns the underlying error.
func (e *stateMachineError) Unwrap() error { return e.error }

// RestartWouldFailAgain reports whether a node that exited with err would fail again after a restart. This is the case
// if its data is corrupt or has diverged from the other nodes, if it is a copy of a running node, or if it is no
// longer a member.
func RestartWouldFailAgain(err error) bool {
	_, hasDamagedData := errors.AsType[*wal.DamageError](err)
	_, hasDamagedConfig := errors.AsType[*clusterconfig.DamageError](err)
	return hasDamagedData || hasDamagedConfig || errors.Is(err, peernet.ErrDuplicateNode) || errors.Is(err, clusterconfig.ErrRemoved)
}

var errDiskFull = errors.New("the disk is full")

// explainFullDisk marks an error that was caused by a lack of disk space. It returns other errors unchanged.
func explainFullDisk(err error) error {
	if errors.Is(err, errDiskFull) || !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	return fmt.Errorf("%w: %w", errDiskFull, err)
}

// saveFault records err in the data directory if it is data corruption or a failure of a state machine. A full disk is
// recorded only in memory, for the report to the other nodes. saveFault ignores other errors.
func (n *Node) saveFault(err error) {
	cfg := &n.cfg
	f := shardrpc.Fault{Reason: err.Error(), At: cfg.Clock.Wall().UTC()}
	stateMachineErr, isStateMachineErr := errors.AsType[*stateMachineError](err)
	damage, isDamage := errors.AsType[*wal.DamageError](err)
	switch {
	case errors.Is(err, format.ErrUnknown), wal.IsAccessError(err): // The wrong version or user started the node.
		return
	case errors.Is(err, errDiskFull):
		f.IsStorageFault = true
		f.IsDiskFull = true
		n.shutdown.fault.Store(&f)
		return
	case isStateMachineErr:
		f.Shard = &stateMachineErr.shard
	case !isDamage:
		return
	default:
		f.IsStorageFault = true
	}
	for i := range cfg.Shards {
		if damage != nil && strings.HasPrefix(damage.Path, clusterconfig.ReplicaDir(cfg.DataDir, i)) {
			shard := allocator.ShardID(i)
			f.Shard = &shard
		}
	}
	n.shutdown.fault.Store(&f)
	if previous := clusterconfig.LoadFault(cfg.DataDir); previous != nil && !previous.IsStorageFault && f.IsStorageFault {
		return // Keep the unresolved state machine failure, which is more serious.
	}
	if err := clusterconfig.SaveFault(cfg.DataDir, &f); err != nil {
		cfg.Logger.Error("cannot save the exit reason to the data directory", "error", err)
	}
}

// clearStorageFault deletes a saved corruption fault. It is called after the node has opened all its data
// successfully.
func (n *Node) clearStorageFault() error {
	if f := clusterconfig.LoadFault(n.cfg.DataDir); f != nil && f.IsStorageFault {
		n.log.Info("previous data fault is resolved", "was", f.Reason)
		return os.Remove(filepath.Join(n.cfg.DataDir, clusterconfig.FaultFile))
	}
	return nil
}

// faultReport is the message that a node sends to the other nodes before it exits because of a fault. They report
// the fault in their status while the node is down.
type faultReport struct {
	Cluster string          `json:"Cluster"`
	Node    shardrpc.NodeID `json:"Node"`
	Fault   shardrpc.Fault  `json:"Fault"`
}

const faultReportPath = "/ended"

// sendFaultReport sends the node's fault, if any, to all other nodes. It dials new connections, because the peer
// port may be closed already.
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
			c := peerhttp.NewTransport(func(ctx context.Context) (net.Conn, error) {
				return n.cfg.Network.Dial(ctx, string(p.ID), p.Addr)
			})
			defer c.CloseIdleConnections()
			report := faultReport{n.Cluster().ID, n.cfg.NodeID, *f}
			_, _ = peerhttp.Call[struct{}](ctx, c, faultReportPath, report) // The peer may be down.
		})
	}
	sends.Wait()
}

// handleFaultReport stores the fault that another member of the cluster reports.
func (n *Node) handleFaultReport(ctx context.Context, report faultReport) (struct{}, error) {
	if err := clusterconfig.PeerConnFromContext(ctx).CheckNode(string(report.Node)); err != nil {
		return struct{}{}, err
	}
	if c := n.Cluster(); c != nil && c.ID == report.Cluster {
		if _, member := c.Member(report.Node); member {
			n.peerFaults.Store(report.Node, &report.Fault)
		}
	}
	return struct{}{}, nil
}

// peerFaults maps the IDs of other nodes to the faults that they reported. An entry is removed when its node
// recovers.
type peerFaults struct{ sync.Map }

// all returns the stored faults, or nil if there are none.
func (p *peerFaults) all() (all map[shardrpc.NodeID]*shardrpc.Fault) {
	for node, f := range p.Range {
		if all == nil {
			all = make(map[shardrpc.NodeID]*shardrpc.Fault)
		}
		all[node.(shardrpc.NodeID)] = f.(*shardrpc.Fault)
	}
	return all
}

// clearRecovered removes the faults of nodes that run their replicas again, if they have any, and report no corruption.
func (p *peerFaults) clearRecovered(c *clusterconfig.Cluster, others []shardrpc.Status) {
	hosts := slices.Concat(c.Hosts...)
	for i := range others {
		s := &others[i]
		hasStarted := len(s.Shards) > 0 || !slices.Contains(hosts, string(s.Node))
		if hasStarted && (s.Fault == nil || !s.Fault.IsStorageFault) {
			p.Delete(s.Node)
		}
	}
}

// faultCollector exports the saved state machine fault for each affected shard. The metric is a counter because it
// describes a past event. Deleting the fault file resets it.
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
	f := clusterconfig.LoadFault(c.dataDir)
	for i := range c.shards {
		shard := allocator.ShardID(i)
		violated := f != nil && !f.IsStorageFault && (f.Shard == nil || *f.Shard == shard)
		ch <- prometheus.MustNewConstMetric(c.desc, prometheus.CounterValue, float64(oneIf(violated)), shardLabel(shard))
	}
}
