package gossip

import "github.com/prometheus/client_golang/prometheus"

// Reasons for rejecting something.
const (
	rejectedNetwork    = "network"  // from outside of the allowed networks
	rejectedBusy       = "busy"     // too much at once
	rejectedOversize   = "oversize" // a packet larger than members send
	rejectedSilent     = "silent"   // a connection that said nothing
	rejectedHandshake  = "greeting" // an invalid greeting
	rejectedMember     = "member"   // one that does not belong to the cluster
	rejectedClaims     = "claims"   // invalid claims of leadership
	rejectedLabel      = "label"    // of another cluster
	rejectedEncryption = "sealed"   // not encrypted with a known key
	rejectedMessage    = "message"  // invalid for memberlist
)

var rejectionReasons = []string{
	rejectedNetwork, rejectedBusy, rejectedOversize, rejectedSilent, rejectedHandshake, rejectedMember, rejectedClaims, rejectedLabel, rejectedEncryption, rejectedMessage,
}

// Results of an attempt to join.
const (
	joinOK     = "ok"
	joinFailed = "failed"
)

func joinResult(err error) string {
	if err != nil {
		return joinFailed
	}
	return joinOK
}

type metrics struct {
	rejected *prometheus.CounterVec // by reason
	joins    *prometheus.CounterVec // by result
}

func newMetrics(r prometheus.Registerer, view func() *View) *metrics {
	m := &metrics{
		rejected: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_gossip_refused_total",
			Help: "Gossip packets, connections and members that were rejected. Values of `reason` include `sealed` (could not be decrypted with a known key), `label` (from another cluster) and `network` (outside --gossip-allow).",
		}, []string{"reason"}),
		joins: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_gossip_joins_total",
			Help: "Attempts to join or rejoin another member through gossip. Values of `result`: `ok` and `failed`.",
		}, []string{"result"}),
	}
	for _, reason := range rejectionReasons {
		m.rejected.WithLabelValues(reason)
	}
	m.joins.WithLabelValues(joinOK)
	m.joins.WithLabelValues(joinFailed)
	if r != nil {
		r.MustRegister(m.rejected, m.joins, &memberCollector{view})
	}
	return m
}

var membersDesc = prometheus.NewDesc("stockade_gossip_members",
	"Known gossip members, by role and state: alive, left (shut down gracefully) or dead (not responding).",
	[]string{"role", "state"}, nil)

// memberCollector counts the members of the view.
type memberCollector struct{ view func() *View }

// Describe implements prometheus.Collector.
func (c *memberCollector) Describe(ch chan<- *prometheus.Desc) { ch <- membersDesc }

// Collect implements prometheus.Collector.
func (c *memberCollector) Collect(ch chan<- prometheus.Metric) {
	type kind struct {
		role  Role
		state State
	}
	counts := make(map[kind]int)
	for _, m := range c.view().Members {
		counts[kind{m.Role, m.State}]++
	}
	for _, role := range []Role{Node, Router} {
		for _, state := range []State{Alive, Departed, Dead} {
			ch <- prometheus.MustNewConstMetric(membersDesc, prometheus.GaugeValue, float64(counts[kind{role, state}]), string(role), string(state))
		}
	}
}
