package peers

import (
	"os"
	"time"

	"stockade/router/api"
)

// delays selects the latency of the network and the disks. Its value is part of the names of the results.
type delays string

const (
	loopbackDelays delays = "loopback"
	cloudDelays    delays = "cloud"
)

// withEachDelays returns a part that measures on loopback and with cloud delays. The variable DELAYS selects one of them.
func withEachDelays(measure func(*benchmark)) func(*benchmark) {
	return func(b *benchmark) {
		selected := []delays{loopbackDelays, cloudDelays}
		switch only := delays(os.Getenv("DELAYS")); only {
		case "":
		case loopbackDelays, cloudDelays:
			selected = []delays{only}
		default:
			b.Fatalf("DELAYS is %q, but must be %s or %s", only, loopbackDelays, cloudDelays)
		}
		for _, d := range selected {
			delayed := *b
			delayed.delays = d
			measure(&delayed)
		}
	}
}

// record adds a value to the results, and names the delays if the part has a choice.
func (b *benchmark) record(value float64, format string, args ...any) {
	if b.delays != "" {
		format = string(b.delays) + ": " + format
	}
	b.resultTable.record(value, format, args...)
}

// measureDelays records the round trip and the fsync that running servers really get, including the overhead of
// the simulation. It fails the test if cloud delays are selected but not in effect.
func (b *benchmark) measureDelays(ours, peer *system) {
	db := openRedis(peer.Servers).db
	defer db.Close()
	roundTrip := b.medianDuration(200, func() error { return db.Ping(b.Context()).Err() })

	var status api.Cluster
	b.must(ours.getAdmin(b.Context(), "/v1/cluster", &status))
	var fsyncsMS samples
	for _, node := range status.Nodes {
		fsyncsMS = append(fsyncsMS, node.FsyncMS)
	}
	fsync := time.Duration(fsyncsMS.median() * float64(time.Millisecond))

	if b.delays == cloudDelays && (roundTrip < cloudRoundTrip || fsync < cloudFsync) {
		b.Errorf("a round trip took %v and an fsync %v, want at least %v and %v", roundTrip, fsync, cloudRoundTrip, cloudFsync)
	}
	b.record(roundTrip.Seconds()*1000, "round trip of a Redis PING, ms")
	b.record(fsync.Seconds()*1000, "fsync of a Stockade node, ms")
}
