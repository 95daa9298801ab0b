package raftgroup

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// Metrics holds the Prometheus metrics that all Raft groups of a node share.
type Metrics struct {
	electionsWon          *prometheus.CounterVec // Labeled by shard.
	snapshotsWritten      *prometheus.CounterVec // Labeled by shard.
	lastSnapshotBytes     *prometheus.GaugeVec   // Labeled by shard.
	lastSnapshotTimestamp *prometheus.GaugeVec   // Labeled by shard.
	snapshotsSent         *prometheus.CounterVec // Labeled by shard and peer.
	alarms                *prometheus.CounterVec // Labeled by shard, peer and why.
}

// NewMetrics creates the metrics and registers them with r, which may be nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	byShard := []string{"shard"}
	m := &Metrics{
		electionsWon: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_shard_elections_won_total",
			Help: "Number of times that this node became the shard's leader.",
		}, byShard),
		snapshotsWritten: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_snapshots_written_total",
			Help: "Snapshots written by this node, including snapshots received from the leader.",
		}, byShard),
		lastSnapshotBytes: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "stockade_snapshot_size_bytes",
			Help: "Size of the last snapshot that this node created or received.",
		}, byShard),
		lastSnapshotTimestamp: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "stockade_snapshot_timestamp_seconds",
			Help: "Time of the last snapshot that this node created or received, as a Unix timestamp. 0 if there has been none since the process started.",
		}, byShard),
		snapshotsSent: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_snapshots_sent_total",
			Help: "Snapshots sent to a follower that was too far behind to catch up from the log. A snapshot counts even if the follower turns out not to need it.",
		}, []string{"shard", "peer"}),
		alarms: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_shard_follower_alarms_total",
			Help: "Problems that the leader detected with a follower, counted at most once per minute. Values of `why`: `stuck` (the follower responds but accepts no log entries) and `snapshots` (the follower repeatedly needs a snapshot to catch up).",
		}, []string{"shard", "peer", "why"}),
	}
	if r != nil {
		r.MustRegister(m.electionsWon, m.snapshotsWritten, m.lastSnapshotBytes, m.lastSnapshotTimestamp, m.snapshotsSent, m.alarms)
	}
	return m
}

// These are the values of the label "why" of the follower alarm metric.
const (
	alarmStuck             = "stuck"     // The follower responds but accepts no entries.
	alarmRepeatedSnapshots = "snapshots" // The follower needs snapshots repeatedly.
)

// InitCounters creates a shard's election counter, and the alarm counters for its other replicas, with the value 0.
// Prometheus's increase() misses the first increment of a counter that did not exist before.
func (m *Metrics) InitCounters(shard allocator.ShardID, hosts []string, self shardrpc.NodeID) {
	m.electionsWon.WithLabelValues(shardLabel(shard))
	for _, host := range hosts {
		if host != string(self) {
			m.alarms.WithLabelValues(shardLabel(shard), host, alarmStuck)
			m.alarms.WithLabelValues(shardLabel(shard), host, alarmRepeatedSnapshots)
		}
	}
}

// countAlarm counts an alarm about a follower.
func (m *Metrics) countAlarm(shard allocator.ShardID, follower shardrpc.NodeID, why string) {
	m.alarms.WithLabelValues(shardLabel(shard), string(follower), why).Inc()
}

// snapshotObserver returns a callback that updates a shard's snapshot metrics after a snapshot has become durable.
func (m *Metrics) snapshotObserver(shard allocator.ShardID) func(bytes int64) {
	l := shardLabel(shard)
	written := m.snapshotsWritten.WithLabelValues(l)
	size := m.lastSnapshotBytes.WithLabelValues(l)
	taken := m.lastSnapshotTimestamp.WithLabelValues(l)
	return func(bytes int64) {
		written.Inc()
		taken.SetToCurrentTime()
		size.Set(float64(bytes))
	}
}

func shardLabel(s allocator.ShardID) string { return strconv.Itoa(int(s)) }
