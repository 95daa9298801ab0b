package e2e

import (
	"math"
	"syscall"
	"testing"
	"time"

	"stockade/tests/harness/proctest"
)

const (
	soakMinutesEnv = "SOAK_MINUTES"

	// A round is one crowd and the quiet time after it. The test compares windows of several rounds.
	soakRound          = 75 * time.Second
	soakWindow         = 10 * time.Minute
	roundsPerWindow    = int(soakWindow / soakRound)
	soakSampleInterval = 5 * time.Second

	// soakRetention is both the retention period and the return window. It is shorter than a window, so that the
	// retained data reaches its full size early in the run.
	soakRetention = "5m"

	// The first rounds move the leaders, by pausing each node in turn. Raft keeps up to two connections per shard and
	// peer from former leaders. The pauses create most of them early, and not whenever a busy machine causes an election.
	soakLeaderMoves   = 9
	soakPauseDuration = 3 * time.Second
)

// TestSoak runs three nodes with TLS and API tokens, and two exporters, under a steady load and repeated crowds above
// the cluster's capacity. No confirmation may fail. The resident memory, live heap, file descriptors and goroutines of all
// processes must level off. A run that is too short to show that is reported as skipped, unless another check fails.
func TestSoak(t *testing.T) {
	duration := time.Duration(numberFromEnvOrSkip(t, soakMinutesEnv, "soak") * float64(time.Minute))
	cluster := startSecureCluster(t, layout{activeShards: 3}, "--shards", "3", "--retention", soakRetention, "--returns-for", soakRetention)
	shoppers := newSoakShoppers(t, cluster)
	shoppers.fillEventBuffers(t)
	exporters := startSoakExporters(t, cluster)
	meter := newSoakMeter(cluster, exporters)
	crowds := newSoakCrowds(t, cluster)

	rounds := int(math.Ceil(float64(duration) / float64(soakRound)))
	steadyLoad := shoppers.start()
	steadyLoad.stopAfter(func() {
		for round := range rounds {
			end := time.Now().Add(soakRound)
			crowds.send(t, round)
			if round < soakLeaderMoves {
				causeElections(t, cluster.nodes[round%len(cluster.nodes)])
			}
			meter.sampleUntil(t, round/roundsPerWindow, end)
		}
	})

	steadyLoad.expectNoFailures(t, "visits of the steady load")
	shoppers.verify(t)
	for _, exporter := range exporters {
		exporter.verify(t)
	}
	t.Log(meter.formatTable())
	windows := rounds / roundsPerWindow
	if windows < minSoakWindows {
		t.Skipf("the resources were not compared, because that needs a run of at least %v", minSoakWindows*soakWindow)
	}
	crowds.expectOverload(t)
	meter.expectLevel(t, windows)
}

// causeElections pauses a node for long enough that it loses the shards that it leads.
func causeElections(t *testing.T, node *proctest.Process) {
	node.Signal(t, syscall.SIGSTOP)
	time.Sleep(soakPauseDuration)
	node.Signal(t, syscall.SIGCONT)
}
