package raftgroup

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// Metrics are the series of all groups of a node.
type Metrics struct {
	elections     *prometheus.CounterVec // by shard
	snapshots     *prometheus.CounterVec // by shard
	snapshotBytes *prometheus.GaugeVec   // by shard
	snapshotTime  *prometheus.GaugeVec   // by shard
	snapshotsSent *prometheus.CounterVec // by shard, peer
	alarms        *prometheus.CounterVec // by shard, peer, why
}

// NewMetrics makes the series and registers them with r, which may be nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	byShard := []string{"shard"}
	m := &Metrics{
		elections: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_shard_elections_won_total",
			Help: "Number of times that this node became the shard's leader.",
		}, byShard),
		snapshots: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_snapshots_written_total",
			Help: "Snapshots written by this node, including snapshots received from the leader.",
		}, byShard),
		snapshotBytes: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "stockade_snapshot_size_bytes",
			Help: "Size of the last snapshot that this node created or received.",
		}, byShard),
		snapshotTime: prometheus.NewGaugeVec(prometheus.GaugeOpts{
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
		r.MustRegister(m.elections, m.snapshots, m.snapshotBytes, m.snapshotTime, m.snapshotsSent, m.alarms)
	}
	return m
}

// Why a leader sounds an alarm about a follower; a label of a metric.
const (
	alarmStuck     = "stuck"     // it answers and takes no entries
	alarmSnapshots = "snapshots" // it needs one snapshot after the other
)

// NoAlarms makes the series of the alarms about a shard's other replicas: increase() does
// not see the first step of a counter that did not exist before it.
func (m *Metrics) NoAlarms(shard allocator.ShardID, hosts []string, self shardrpc.NodeID) {
	for _, host := range hosts {
		if host != string(self) {
			m.alarms.WithLabelValues(shardLabel(shard), host, alarmStuck)
			m.alarms.WithLabelValues(shardLabel(shard), host, alarmSnapshots)
		}
	}
}

// countAlarm counts an alarm about a follower.
func (m *Metrics) countAlarm(shard allocator.ShardID, follower shardrpc.NodeID, why string) {
	m.alarms.WithLabelValues(shardLabel(shard), string(follower), why).Inc()
}

// snapshotObserver notes the size of each snapshot of a shard that is durable.
func (m *Metrics) snapshotObserver(shard allocator.ShardID) func(bytes int64) {
	l := shardLabel(shard)
	written, size, taken := m.snapshots.WithLabelValues(l), m.snapshotBytes.WithLabelValues(l), m.snapshotTime.WithLabelValues(l)
	return func(bytes int64) {
		written.Inc()
		taken.SetToCurrentTime()
		size.Set(float64(bytes))
	}
}

func shardLabel(s allocator.ShardID) string { return strconv.Itoa(int(s)) }
