package gossip

import "github.com/prometheus/client_golang/prometheus"

// These are the values of the label "reason" of the rejection metric.
const (
	rejectedNetwork    = "network"  // The sender is outside the allowed networks.
	rejectedBusy       = "busy"     // Too many packets or connections are pending.
	rejectedOversize   = "oversize" // The packet is larger than any that a member sends.
	rejectedSilent     = "silent"   // The connection sent too little data in time.
	rejectedHandshake  = "greeting" // The handshake is malformed.
	rejectedMember     = "member"   // The member does not belong to the cluster.
	rejectedClaims     = "claims"   // The leader claims are invalid.
	rejectedLabel      = "label"    // The message has another cluster's label.
	rejectedEncryption = "sealed"   // The message is not encrypted with a known key.
	rejectedMessage    = "message"  // memberlist cannot parse the message.
)

var rejectionReasons = []string{
	rejectedNetwork, rejectedBusy, rejectedOversize, rejectedSilent, rejectedHandshake,
	rejectedMember, rejectedClaims, rejectedLabel, rejectedEncryption, rejectedMessage,
}

// These are the values of the label "result" of the join metric.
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
	rejected *prometheus.CounterVec // Labeled by reason.
	joins    *prometheus.CounterVec // Labeled by result.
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

// memberCollector exports the number of members in the view, by role and state.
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
			count := float64(counts[kind{role, state}])
			ch <- prometheus.MustNewConstMetric(membersDesc, prometheus.GaugeValue, count, string(role), string(state))
		}
	}
}
