package peers

import (
	"time"

	"stockade/router/api"
)

// delays selects the latency of the network and the disks. Its value is part of the names of the results.
type delays string

const (
	loopbackDelays delays = "loopback"
	cloudDelays    delays = "cloud"
)

// record adds a value to the results, and names the delays if the part has a choice.
func (b *benchmark) record(value float64, format string, args ...any) {
	if b.delays != "" {
		format = string(b.delays) + ": " + format
	}
	b.resultTable.record(value, format, args...)
}

// recordRoundTrip records the round trip that a running Redis server really gets, including the overhead of the
// simulation. It fails the test if cloud delays are not in effect.
func (b *benchmark) recordRoundTrip(peer *system) {
	db := openRedis(peer.Servers).db
	defer db.Close()
	roundTrip := b.medianDuration(200, func() error { return db.Ping(b.Context()).Err() })
	if roundTrip < cloudRoundTrip {
		b.Errorf("a round trip took %v, want at least %v", roundTrip, cloudRoundTrip)
	}
	b.record(milliseconds(roundTrip), "round trip of a Redis PING, ms")
}

// recordFsync is like recordRoundTrip, but for the fsync of a running Stockade cluster.
func (b *benchmark) recordFsync(ours *system) {
	var status api.Cluster
	b.must(ours.getAdmin(b.Context(), "/v1/cluster", &status))
	var fsyncsMS samples
	for _, node := range status.Nodes {
		fsyncsMS = append(fsyncsMS, node.FsyncMS)
	}
	if fsyncsMS.median() < milliseconds(cloudFsync) {
		b.Errorf("an fsync took %v ms, want at least %v", fsyncsMS.median(), cloudFsync)
	}
	b.record(fsyncsMS.median(), "fsync of a Stockade node, ms")
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }
