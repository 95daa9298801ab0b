package peers

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// manyCallers is the number of concurrent callers of a busy application process.
const manyCallers = 512

// clientCase is the load and the setup with which a language is measured.
type clientCase struct {
	callers int
	delays  delays
}

// isCPUBound reports whether CPU time limits the rate. With cloud delays, a single caller mostly waits.
func (c clientCase) isCPUBound() bool { return c.callers > 1 || c.delays == loopbackDelays }

// clientCases returns the cases of a language. On loopback, they are only those in which Stockade compares worst.
func (l language) clientCases() []clientCase {
	cases := []clientCase{{1, cloudDelays}, {manyCallers, cloudDelays}}
	if l.loopbackCallers > 0 {
		cases = append(cases, clientCase{l.loopbackCallers, loopbackDelays})
	}
	return cases
}

// compareClients compares checkouts through Stockade's client libraries and through the Redis libraries.
func (b *benchmark) compareClients() {
	b.output("go", "build", "-o", b.goDriver(), "./drivers/go")
	var results clientResults
	for _, l := range languages {
		b.subtest(l.id, func(b *benchmark) {
			versions := l.versions(b)
			for _, c := range l.clientCases() {
				b.subtest(fmt.Sprintf("callers=%d,%s", c.callers, c.delays), func(b *benchmark) {
					b.delays = c.delays
					ours, peers := b.measureClients(l, c)
					if !b.Failed() {
						results = append(results, clientResult{clientCase: c, language: l, versions: versions, ours: ours, peers: peers})
					}
				})
			}
		})
	}
	results.print()
}

// contender is one configuration of a client library, with its results in each round.
type contender struct {
	redisConfig // For Stockade, only the mode is set.
	name        string

	*driver                     // The process that is being measured.
	sold    func() (int, error) // It returns the units that its server has sold to all contenders.

	rates, p50s, p99s, memory samples
	failures                  int // It includes the turns that are not measured.
}

// measureClients measures the configurations of Stockade's client and of the Redis library.
func (b *benchmark) measureClients(l language, c clientCase) (ours, peers []*contender) {
	ours = append(ours, &contender{name: "Stockade", redisConfig: redisConfig{mode: stockadeMode}})
	if c.callers == manyCallers {
		for _, mode := range l.options {
			ours = append(ours, &contender{name: "Stockade with " + string(mode), redisConfig: redisConfig{mode: mode}})
		}
	}
	for _, config := range l.redisConfigs(c.callers) {
		peers = append(peers, &contender{name: fmt.Sprintf("%s: %s", l.redisLibrary, config), redisConfig: config})
	}
	// A just-in-time compiler treats every process differently, so that their CPU times can differ by half.
	processes, roundsEach := 1, rounds
	if l.hasJIT && c.isCPUBound() {
		processes, roundsEach = rounds, 1
	}
	for process := range processes {
		b.subtest(fmt.Sprint("process=", process+1), func(b *benchmark) { b.measureProcesses(l, c.callers, roundsEach, ours, peers) })
	}
	return ours, peers
}

// measureProcesses starts new servers and a new process of each contender, and interleaves their rounds.
func (b *benchmark) measureProcesses(l language, callers, roundCount int, ours, peers []*contender) {
	stockade, peer := b.stockadeSystem(b.builds[0], withTLS), b.peerSystem("Redis", withTLS)
	b.Cleanup(b.startAll(stockade, peer)) // The drivers end first, or they would report their lost connections.
	ourTarget, peerTarget := b.stockadeTarget(stockade), b.redisTarget(peer)
	all := slices.Concat(ours, peers)
	for _, c := range all {
		target := peerTarget
		if slices.Contains(ours, c) {
			target = ourTarget
		}
		settings := target.settings
		settings.Mode, settings.Connections, settings.Callers = c.mode, c.connections, callers
		c.driver, c.sold = l.start(b, settings), target.sold
		b.runVerifiedTurn(c, 0) // A slow start must not shorten the warm-up.
		b.runVerifiedTurn(c, l.warmUp())
	}
	for range roundCount {
		for _, i := range rand.Perm(len(all)) {
			b.measureTurn(all[i])
		}
	}
}

// measureTurn adds one round to a contender's results.
func (b *benchmark) measureTurn(c *contender) {
	b.runVerifiedTurn(c, 0) // A library may have closed its idle connections since its last turn.
	turn := b.runVerifiedTurn(c, measurementDuration)
	if len(turn.Latencies) == 0 {
		b.Fatalf("%s: every checkout failed", c.name)
	}
	memory, err := c.memoryMiB()
	b.must(err)
	slices.Sort(turn.Latencies)
	c.rates = append(c.rates, float64(len(turn.Latencies))/turn.Seconds)
	c.p50s = append(c.p50s, 1000*percentile(turn.Latencies, 50))
	c.p99s = append(c.p99s, 1000*percentile(turn.Latencies, 99))
	c.memory = append(c.memory, memory)
}

// runVerifiedTurn runs a turn, and fails the test unless the server sold one unit per acknowledged checkout.
func (b *benchmark) runVerifiedTurn(c *contender, duration time.Duration) driverTurn {
	before, err := c.sold()
	b.must(err)
	turn, err := c.runTurn(duration)
	if err != nil {
		b.Fatalf("%s: %v", c.name, err)
	}
	after, err := c.sold()
	b.must(err)
	if len(turn.Errors) > 0 {
		c.failures += len(turn.Errors)
		b.Logf("%s: %d checkouts failed, the first with: %.400s", c.name, len(turn.Errors), turn.Errors[0])
	}
	if after-before != len(turn.Latencies) {
		b.Errorf("%s: %d units were sold, but %d checkouts were acknowledged", c.name, after-before, len(turn.Latencies))
	}
	return turn
}
