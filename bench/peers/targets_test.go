package peers

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Environment variables can override the number of rounds and the duration of each measurement.
var (
	rounds              = intFromEnv("TARGETS_ROUNDS", 5)
	measurementDuration = secondsFromEnv("TARGETS_SECONDS", 3*time.Second)
)

// connectionCounts lists the numbers of connections with which single reservations are measured.
var connectionCounts = []int{64, 256}

func intFromEnv(name string, fallback int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil && n > 0 {
		return n
	}
	return fallback
}

func secondsFromEnv(name string, fallback time.Duration) time.Duration {
	if d, err := time.ParseDuration(os.Getenv(name) + "s"); err == nil && d > 0 {
		return d
	}
	return fallback
}

// TestTargets measures the ratios on the performance page, and prints them beside their targets. Each ratio is of
// two measurements from the same round. A missed target does not fail the test, because the results are valid only
// on an otherwise idle machine. Each server runs only while it is measured, because even an idle cluster uses CPU
// time.
func TestTargets(t *testing.T) {
	b := newBenchmark(t)
	for _, part := range []struct {
		name    string
		measure func(*benchmark)
	}{
		{"hot", withEachDelays((*benchmark).compareHotSKU)},
		{"latency", withEachDelays((*benchmark).measureLatency)},
		{"socket", (*benchmark).compareWithSocketServer},
		{"memory", (*benchmark).measureConnectionMemory},
		{"shards", (*benchmark).compareSixteenShards},
		{"unreplicated", (*benchmark).compareUnreplicated},
		{"catalogue", (*benchmark).compareCatalogs},
		{"carts", (*benchmark).measureLargeCarts},
		{"million", (*benchmark).measureMillionSKUMemory},
		{"postgres", (*benchmark).compareCatalogWithPostgres},
		{"refusals", (*benchmark).compareRejections},
		{"batches", (*benchmark).compareBatches},
	} {
		b.subtest(part.name, func(b *benchmark) {
			for round := range rounds {
				b.Logf("round %d of %d", round+1, rounds)
				part.measure(b)
			}
		})
	}
	b.subtest("overload", (*benchmark).measureOverload)
	b.subtest("history", func(b *benchmark) {
		b.subtest("sales", (*benchmark).measureHistoryCost)
		b.subtest("reads", (*benchmark).compareOldAndRecentEvents)
		b.subtest("consumers", (*benchmark).measureConsumerCost)
		b.subtest("restart", (*benchmark).compareHistorySizes)
	})
	b.subtest("clients", (*benchmark).compareClients)
	t.Run("databases", func(t *testing.T) {
		(&benchmark{T: t, resultTable: b.resultTable}).measurePeerRates(connectionCounts[:1], "pg-skip-locked", "pg-skip-locked-standby", "etcd-txn-three")
	})
	b.printResults()
}

// TestRates measures the throughput of all peers through their Go clients.
func TestRates(t *testing.T) {
	b := &benchmark{T: t, resultTable: &resultTable{}}
	b.measurePeerRates(connectionCounts)
	b.printResults()
}

// benchmark runs measurements and collects their results in a table.
type benchmark struct {
	*testing.T
	*resultTable
	programDir string  // The directory of the built programs.
	builds     []build // The build of this source tree comes first.
	certs      *certificates
	delays     delays // It is empty in the parts that run only on loopback.
}

// subtest runs f as a subtest that records its results in the same table.
func (b *benchmark) subtest(name string, f func(*benchmark)) {
	b.Run(name, func(t *testing.T) {
		sub := *b
		sub.T = t
		f(&sub)
	})
}

func (b *benchmark) printResults() {
	if len(b.rows) == 0 {
		return
	}
	fmt.Printf("\n%d rounds, %v per measurement\n\n%s\n", rounds, measurementDuration, b.resultTable)
}

// build is a Stockade binary to measure.
type build struct {
	program string
	label   string // The prefix of the names of its measurements.
	flag    string // If it is not empty, stockadeSystem adds it to the command line of each node.
}

// newBenchmark builds the programs. TARGETS_BEFORE may name another Stockade binary, which is measured too.
func newBenchmark(t *testing.T) *benchmark {
	b := &benchmark{T: t, resultTable: &resultTable{}, programDir: t.TempDir()}
	for _, cmd := range []*exec.Cmd{
		exec.Command("go", "build", "-C", "../..", "-o", b.programDir, "./cmd/stockade", "./bench/baseline"),
		exec.Command("go", "build", "-o", b.programDir, "./socketserver", "./clouddelays"),
	} {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("cannot build the programs: %v: %s", err, out)
		}
	}
	b.builds = []build{{program: filepath.Join(b.programDir, "stockade")}}
	if before := os.Getenv("TARGETS_BEFORE"); before != "" {
		if _, err := exec.LookPath(before); err != nil {
			t.Fatalf("BEFORE must be the path of a stockade binary: %v", err)
		}
		b.builds = append(b.builds, build{program: before, label: "before: "})
	}
	certs, err := createCertificates(t.Context(), b.builds[0].program, filepath.Join(b.programDir, "certs"))
	b.must(err)
	b.certs = certs
	return b
}

func (b *benchmark) must(err error) {
	if err != nil {
		b.Helper()
		b.Fatal(err)
	}
}

// measurement runs for the given duration and returns its result, which is usually successful requests per second.
type measurement func(time.Duration) float64

// throughputMeasurement returns a measurement that keeps the given number of connections to addr busy.
func (b *benchmark) throughputMeasurement(p requestTemplate, addr string, connections int) measurement {
	return func(d time.Duration) float64 {
		b.Helper()
		sale, err := p.runLoad(connections, d, addr)
		b.must(err)
		return sale.rate()
	}
}

// turnDuration is how long one measurement runs before interleave switches to the next.
const turnDuration = 500 * time.Millisecond

// interleave runs measurements in short turns and returns the mean result of each, so that noise on a shared
// machine affects all of them alike. The order is random, because the background work of one server can slow down
// the next.
func (b *benchmark) interleave(loads ...measurement) []float64 {
	rates, turns := make([]float64, len(loads)), max(1, int(measurementDuration/turnDuration))
	for range turns {
		for _, i := range rand.Perm(len(loads)) {
			rates[i] += loads[i](turnDuration) / float64(turns)
		}
	}
	return rates
}

// compareSixteenShards compares 16 active shards with one.
func (b *benchmark) compareSixteenShards() {
	many := b.startCluster(b.builds[0], 3, 16)
	defer many.Close()
	many.awaitStableLeaders()
	idleCPU := many.measureIdleCPU()
	many.warmUp(reserveRequest)
	before := many.totalCPUTime()
	entries := many.sumMetric("stockade_raft_batch_commands_count")
	commands := many.sumMetric("stockade_raft_batch_commands_sum")
	b.throughputMeasurement(reserveRequest, many.addr, 64)(measurementDuration)
	used := (many.totalCPUTime() - before).Seconds() * 1000
	entries = many.sumMetric("stockade_raft_batch_commands_count") - entries
	commands = many.sumMetric("stockade_raft_batch_commands_sum") - commands
	b.record(atMost(0.45), used/entries, "CPU time per log entry (16 active shards, 64 connections), ms")
	b.record(noTarget, commands/entries, "commands per log entry (16 active shards, 64 connections)")
	b.record(atMost(40), idleCPU, "CPU time of three idle nodes (16 active shards), ms/s")
	b.withStockade(func(one *cluster) {
		one.warmUp(reserveRequest)
		for i, n := range connectionCounts {
			rates := b.interleave(b.throughputMeasurement(reserveRequest, many.addr, n), b.throughputMeasurement(reserveRequest, one.addr, n))
			b.record([]target{atLeast(0.5), atLeast(0.7)}[i], rates[0]/rates[1], "throughput with 16 active shards ÷ with one, %d connections", n)
		}
	})
}

// withRedisAndValkey starts Redis and Valkey, with or without replicas, calls f with their addresses, and then
// stops them.
func (b *benchmark) withRedisAndValkey(replicas serverSet, f func(redis, valkey string)) {
	b.withRedis(redisServer|replicas, func(first string) {
		b.withRedis(valkey|replicas, func(second string) { f(first, second) })
	})
}

// compareUnreplicated compares single reservations with Redis and Valkey without replicas.
func (b *benchmark) compareUnreplicated() {
	b.withStockade(func(c *cluster) {
		b.record(noTarget, c.measureIdleCPU(), "CPU time of three idle nodes, ms/s")
		c.warmUp(reserveRequest)
		b.withRedisAndValkey(0, func(redis, valkey string) {
			for i, n := range []int{64, 256, 1024} {
				rates := b.interleave(b.throughputMeasurement(reserveRequest, c.addr, n), b.throughputMeasurement(redisScriptTemplate(1, false), redis, n), b.throughputMeasurement(redisScriptTemplate(1, false), valkey, n))
				b.record([]target{atLeast(1), atLeast(1.3), noTarget}[i], rates[0]/max(rates[1], rates[2]), "hot SKU ÷ the faster of Redis and Valkey, unreplicated, %d connections", n)
			}
		})
	})
}

// compareRejections compares the rate of sold-out rejections with that of an HTTP handler that does nothing.
func (b *benchmark) compareRejections() {
	s := startTestServers(b, 0)
	defer s.Close()
	ports, err := freePorts(1)
	b.must(err)
	addr := "127.0.0.1:" + ports[0]
	b.must(s.startProcess("baseline", exec.Command(filepath.Join(b.programDir, "baseline"), addr)))
	b.must(s.await(b.Context(), s.healthCheck("http://"+addr)))
	b.withStockade(func(c *cluster) {
		c.warmUp(soldOutRequest)
		for _, n := range connectionCounts {
			rates := b.interleave(b.throughputMeasurement(soldOutRequest, c.addr, n), b.throughputMeasurement(baselineRequest, addr, n))
			b.record(atLeast(1.5), rates[0]/rates[1], "sold-out rejections ÷ a no-op net/http handler, %d connections", n)
			b.record(noTarget, rates[0], "sold-out rejections/s, %d connections", n)
		}
	})
}

// compareBatches compares batches with the pipelines of Redis and Valkey. Each system has about 2,000 reservations
// in flight.
func (b *benchmark) compareBatches() {
	b.withStockade(func(c *cluster) {
		c.warmUp(batchRequest)
		ratio := func(replicas serverSet) (rate, ratio float64) {
			b.withRedisAndValkey(replicas, func(redis, valkey string) {
				pipeline := redisScriptTemplate(32, replicas != 0)
				rates := b.interleave(b.throughputMeasurement(batchRequest, c.addr, 4), b.throughputMeasurement(pipeline, redis, 64), b.throughputMeasurement(pipeline, valkey, 64))
				rate, ratio = rates[0], rates[0]/max(rates[1], rates[2])
			})
			return rate, ratio
		}
		rate, unreplicatedRatio := ratio(0)
		_, replicatedRatio := ratio(replicated)
		b.record(noTarget, rate, "reservations/s in batches of 500, 4 connections")
		b.record(atLeast(5), unreplicatedRatio, "batches ÷ the faster of Redis and Valkey, unreplicated, pipeline depth 32")
		b.record(noTarget, replicatedRatio, "batches ÷ the faster of Redis and Valkey, replicated, pipeline depth 32")
	})
}

// measurePeerRates measures the named peers with each number of callers. Without names, it measures all peers. The
// peers are slow enough that their Go clients are not the bottleneck.
func (b *benchmark) measurePeerRates(callers []int, names ...string) {
	for _, k := range Kinds() {
		if len(names) > 0 && !slices.Contains(names, k.Name) {
			continue
		}
		b.Run(k.Name, func(t *testing.T) {
			p := openPeer(t, k)
			for range rounds {
				b.must(p.ResetStock(t.Context(), ampleStock()*len(callers)))
				for _, n := range callers {
					b.record(noTarget, peerMeasurement(t, p, n)(measurementDuration), "%s: reservations/s, %d connections", k.Name, n)
				}
			}
		})
	}
}

// ampleStock returns more units than any peer sells during one measurement.
func ampleStock() int { return int(50_000 * measurementDuration.Seconds()) }

// peerMeasurement returns a measurement in which concurrent callers reserve units from a peer as fast as they can.
func peerMeasurement(t *testing.T, p Peer, callers int) measurement {
	all := func(do func(caller int) error) {
		var wait sync.WaitGroup
		for i := range callers {
			wait.Go(func() {
				if err := do(i); err != nil {
					t.Error(err)
				}
			})
		}
		wait.Wait()
	}
	return func(d time.Duration) float64 {
		all(func(int) error { // opens the connections
			if s, ok := p.(*stockadePeer); ok {
				return s.connect(t.Context())
			}
			_, err := p.ReadState(t.Context())
			return err
		})
		var sold atomic.Int64
		began := time.Now()
		all(func(caller int) error {
			for n := 0; time.Since(began) < d; n++ {
				o, err := p.Reserve(t.Context(), fmt.Sprint(began.UnixNano(), "-", caller, "-", n))
				if err != nil {
					return err
				}
				if o == Sold {
					sold.Add(1)
				}
			}
			return nil
		})
		return float64(sold.Load()) / time.Since(began).Seconds()
	}
}
