package shard

import (
	"github.com/prometheus/client_golang/prometheus"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// raftStateCollector exports the Raft state of each replica as metrics. It reads the state during a scrape, so no gauge
// needs to be kept up to date.
type raftStateCollector struct {
	replicas func() []*replica

	leader, ready, term, commit, applied, lag, salesStopped *prometheus.Desc
}

func newRaftStateCollector(replicas func() []*replica) *raftStateCollector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("stockade_shard_"+name, help, append([]string{"shard"}, labels...), nil)
	}
	return &raftStateCollector{
		replicas:     replicas,
		leader:       desc("leader", "1 if this node is the shard's leader, otherwise 0."),
		ready:        desc("ready", "1 if this node is the shard's leader and is ready to serve requests, otherwise 0."),
		term:         desc("term", "Current Raft term."),
		commit:       desc("commit_index", "Index of the last log entry known to be committed."),
		applied:      desc("applied_index", "Index of the last log entry passed to the state machine."),
		salesStopped: desc("sales_stopped", "1 if the shard has recorded that all sales are stopped, otherwise 0."),
		lag:          desc("follower_lag_entries", "Entries in the leader's log that the follower has not acknowledged.", "peer"),
	}
}

// Describe implements prometheus.Collector.
func (c *raftStateCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.leader, c.ready, c.term, c.commit, c.applied, c.lag, c.salesStopped} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *raftStateCollector) Collect(ch chan<- prometheus.Metric) {
	for _, r := range c.replicas() {
		c.collectReplica(ch, r)
	}
}

func (c *raftStateCollector) collectReplica(ch chan<- prometheus.Metric, r *replica) {
	shard := shardLabel(r.shard)
	gauge := func(d *prometheus.Desc, v uint64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), append([]string{shard}, labels...)...)
	}
	leading := r.group.IsLeader()
	gauge(c.leader, oneIf(leading))
	gauge(c.ready, oneIf(r.isReadyLeader()))
	gauge(c.salesStopped, oneIf(r.fsm.Progress().SalesGeneration.Stopped()))
	gauge(c.term, r.group.Term())
	gauge(c.commit, r.group.CommitIndex())
	gauge(c.applied, r.group.AppliedIndex())
	if leading {
		// A node that is being replaced has two server IDs, the old and the new incarnation.
		nodes := make(map[shardrpc.NodeID]uint64)
		for server, lag := range r.group.FollowerLags() {
			node := clusterconfig.NodeOf(server)
			nodes[node] = max(nodes[node], lag)
		}
		for node, lag := range nodes {
			gauge(c.lag, lag, string(node))
		}
	}
}
