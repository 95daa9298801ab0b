package shard

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
)

// metrics holds the Prometheus metrics of the node as a whole.
type metrics struct {
	walWrite    prometheus.Histogram
	walFsync    prometheus.Histogram
	roundTrip   *prometheus.GaugeVec // Labeled by peer.
	clockOffset *prometheus.GaugeVec // Labeled by peer.
	undialable  *prometheus.GaugeVec // Labeled by peer.
}

// newMetrics creates the metrics and registers them with r, which may be nil.
func newMetrics(r prometheus.Registerer) *metrics {
	m := &metrics{
		walWrite: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:                            "stockade_log_write_seconds",
			Help:                            "Duration of one write to the node's write-ahead log, including fsync. All shards on the node share this log. The count includes writes of election votes, and one empty write per second on an idle node.",
			Buckets:                         []float64{.0005, .001, .002, .005, .01, .02, .05, .1, .25, 1},
			NativeHistogramBucketFactor:     1.1,
			NativeHistogramMaxBucketNumber:  100,
			NativeHistogramMinResetDuration: time.Hour,
		}),
		walFsync: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:                            "stockade_log_sync_seconds",
			Help:                            "Duration of one fsync of the write-ahead log or of the election votes. An idle node measures one fsync per second.",
			Buckets:                         []float64{.0005, .001, .002, .005, .01, .02, .05, .1, .25, 1},
			NativeHistogramBucketFactor:     1.1,
			NativeHistogramMaxBucketNumber:  100,
			NativeHistogramMinResetDuration: time.Hour,
		}),
		roundTrip: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "stockade_peer_round_trip_seconds",
			Help: "Round-trip time of the last status request to the peer. Measured every 5 s.",
		}, []string{"peer"}),
		clockOffset: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "stockade_peer_clock_offset_seconds",
			Help: "How far the peer's wall clock is ahead of this node's, accurate to half a round trip. This measurement is used only for monitoring.",
		}, []string{"peer"}),
		undialable: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "stockade_peer_undialable",
			Help: "1 if the peer is connected, but this node cannot open connections to it, otherwise 0. Measured every 5 s.",
		}, []string{"peer"}),
	}
	if r != nil {
		r.MustRegister(m.walWrite, m.walFsync, m.roundTrip, m.clockOffset, m.undialable)
	}
	return m
}

func shardLabel(s allocator.ShardID) string { return strconv.Itoa(int(s)) }

func oneIf(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}
