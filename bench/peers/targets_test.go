package peers

import (
	"encoding/json"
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
	rounds = setting("TARGETS_ROUNDS", 5)
	each   = time.Duration(setting("TARGETS_SECONDS", 3)) * time.Second
)

// connectionCounts lists the numbers of connections with which single reservations are measured.
var connections = []int{64, 256}

func setting(name string, otherwise int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil && n > 0 {
		return n
	}
	return otherwise
}

// TestTargets measures the ratios in docs/performance.md, and prints them beside their targets. Each ratio is of
// two measurements from the same round. A missed target does not fail the test, because the results are valid only
// on an otherwise idle machine. Each server runs only while it is measured, because even an idle cluster uses CPU
// time.
func TestTargets(t *testing.T) {
	b := newBench(t)
	for _, part := range []struct {
		name    string
		measure func(*bench)
	}{
		{"hot", (*bench).hot},
		{"latency", (*bench).latency},
		{"socket", (*bench).socketLimit},
		{"memory", (*bench).memory},
		{"shards", (*bench).shards},
		{"unreplicated", (*bench).unreplicated},
		{"catalogue", (*bench).catalogue},
		{"sellout", (*bench).sellOut},
		{"carts", (*bench).largeCarts},
		{"million", (*bench).millionSKUs},
		{"postgres", (*bench).catalogueInPostgres},
		{"refusals", (*bench).refusals},
		{"batches", (*bench).batches},
		{"overload", (*bench).overload},
	} {
		t.Run(part.name, func(t *testing.T) {
			for round := range rounds {
				t.Logf("round %d of %d", round+1, rounds)
				part.measure(&bench{t, b.table, b.programs, b.builds, b.certs})
			}
		})
	}
	t.Run("databases", func(t *testing.T) {
		(&bench{T: t, table: b.table}).rates(connections[:1], "pg-skip-locked", "pg-skip-locked-standby", "etcd-txn-three")
	})
	b.print()
}

// TestRates measures the throughput of all peers through their Go clients.
func TestRates(t *testing.T) {
	b := &bench{T: t, table: &table{}}
	b.rates(connections)
	b.print()
}

// benchmark runs measurements and collects their results in a table.
type bench struct {
	*testing.T
	*table
	programs string  // The directory of the built programs.
	builds   []build // The build of this source tree comes first.
	certs    *certificates
}

func (b *bench) print() {
	fmt.Printf("\n%d rounds, %v per measurement\n\n%s\n", rounds, each, b.table)
}

// build is a Stockade binary to measure.
type build struct {
	program string
	label   string // The prefix of the names of its measurements.
}

// newBenchmark builds the programs. TARGETS_BEFORE may name another Stockade binary, which is measured too.
func newBench(t *testing.T) *bench {
	b := &bench{T: t, table: &table{}, programs: t.TempDir()}
	for _, cmd := range []*exec.Cmd{
		exec.Command("go", "build", "-C", "../..", "-o", b.programs, "./cmd/stockade", "./bench/baseline"),
		exec.Command("go", "build", "-o", b.programs, "./socketserver"),
	} {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("cannot build the programs: %v: %s", err, out)
		}
	}
	b.builds = []build{{program: filepath.Join(b.programs, "stockade")}}
	if before := os.Getenv("TARGETS_BEFORE"); before != "" {
		if _, err := exec.LookPath(before); err != nil {
			t.Fatalf("BEFORE must be the path of a stockade binary: %v", err)
		}
		b.builds = append(b.builds, build{before, "before: "})
	}
	certs, err := createCertificates(t.Context(), b.builds[0].program, filepath.Join(b.programs, "certs"))
	b.must(err)
	b.certs = certs
	return b
}

func (b *bench) must(err error) {
	if err != nil {
		b.Helper()
		b.Fatal(err)
	}
}

// measurement runs for the given duration and returns its result, which is usually successful requests per second.
type load func(time.Duration) float64

// throughputMeasurement returns a measurement that keeps the given number of connections to addr busy.
func (b *bench) load(p protocol, addr string, connections int) load {
	return func(d time.Duration) float64 {
		b.Helper()
		sale, err := p.load(connections, d, addr)
		b.must(err)
		return sale.rate()
	}
}

// turnDuration is how long one measurement runs before interleave switches to the next.
const turn = 500 * time.Millisecond

// interleave runs measurements in short turns and returns the mean result of each, so that noise on a shared
// machine affects all of them alike. The order is random, because the background work of one server can slow down
// the next.
func (b *bench) inTurns(loads ...load) []float64 {
	rates, turns := make([]float64, len(loads)), max(1, int(each/turn))
	for range turns {
		for _, i := range rand.Perm(len(loads)) {
			rates[i] += loads[i](turn) / float64(turns)
		}
	}
	return rates
}

// compareSixteenShards compares 16 active shards with one.
func (b *bench) shards() {
	many := b.cluster(b.builds[0], 3, 16)
	defer many.Close()
	many.settle()
	rest := many.atRest()
	many.warmUp(reserve)
	before := many.processor()
	entries := many.metric("stockade_raft_batch_commands_count")
	commands := many.metric("stockade_raft_batch_commands_sum")
	b.load(reserve, many.addr, 64)(each)
	used := (many.processor() - before).Seconds() * 1000
	entries = many.metric("stockade_raft_batch_commands_count") - entries
	commands = many.metric("stockade_raft_batch_commands_sum") - commands
	b.note(atMost(0.45), used/entries, "CPU time per log entry (16 active shards, 64 connections), ms")
	b.note(none, commands/entries, "commands per log entry (16 active shards, 64 connections)")
	b.note(atMost(40), rest, "CPU time of three idle nodes (16 active shards), ms/s")
	b.stockade(func(one *cluster) {
		one.warmUp(reserve)
		for i, n := range connections {
			rates := b.inTurns(b.load(reserve, many.addr, n), b.load(reserve, one.addr, n))
			b.note([]target{atLeast(0.5), atLeast(0.7)}[i], rates[0]/rates[1], "throughput with 16 active shards ÷ with one, %d connections", n)
		}
	})
}

// withRedisAndValkey starts Redis and Valkey, with or without replicas, calls f with their addresses, and then
// stops them.
func (b *bench) besidePeers(replicas server, f func(redis, valkey string)) {
	b.redis(redisServer|replicas, func(first string) {
		b.redis(valkey|replicas, func(second string) { f(first, second) })
	})
}

// compareUnreplicated compares single reservations with Redis and Valkey without replicas.
func (b *bench) unreplicated() {
	b.stockade(func(c *cluster) {
		b.note(none, c.atRest(), "CPU time of three idle nodes, ms/s")
		c.warmUp(reserve)
		b.besidePeers(0, func(redis, valkey string) {
			for i, n := range []int{64, 256, 1024} {
				rates := b.inTurns(b.load(reserve, c.addr, n), b.load(scripts(1, false), redis, n), b.load(scripts(1, false), valkey, n))
				b.note([]target{atLeast(1), atLeast(1.3), none}[i], rates[0]/max(rates[1], rates[2]), "hot SKU ÷ the faster of Redis and Valkey, unreplicated, %d connections", n)
			}
		})
	})
}

// compareRejections compares the rate of sold-out rejections with that of an HTTP handler that does nothing.
func (b *bench) refusals() {
	s := servers(b, 0)
	defer s.Close()
	ports, err := freePorts(1)
	b.must(err)
	addr := "127.0.0.1:" + ports[0]
	b.must(s.start("baseline", exec.Command(filepath.Join(b.programs, "baseline"), addr)))
	b.must(s.await(b.Context(), s.healthy("http://"+addr)))
	b.stockade(func(c *cluster) {
		c.warmUp(refuse)
		for _, n := range connections {
			rates := b.inTurns(b.load(refuse, c.addr, n), b.load(nothing, addr, n))
			b.note(atLeast(1.5), rates[0]/rates[1], "sold-out rejections ÷ a no-op net/http handler, %d connections", n)
			b.note(none, rates[0], "sold-out rejections/s, %d connections", n)
		}
	})
}

// compareBatches compares batches with the pipelines of Redis and Valkey. Each system has about 2,000 reservations
// in flight.
func (b *bench) batches() {
	b.stockade(func(c *cluster) {
		c.warmUp(batch)
		ratio := func(replicas server) (rate, ratio float64) {
			b.besidePeers(replicas, func(redis, valkey string) {
				pipeline := scripts(32, replicas != 0)
				rates := b.inTurns(b.load(batch, c.addr, 4), b.load(pipeline, redis, 64), b.load(pipeline, valkey, 64))
				rate, ratio = rates[0], rates[0]/max(rates[1], rates[2])
			})
			return rate, ratio
		}
		rate, alone := ratio(0)
		_, promises := ratio(replicated)
		b.note(none, rate, "reservations/s in batches of 500, 4 connections")
		b.note(atLeast(5), alone, "batches ÷ the faster of Redis and Valkey, unreplicated, pipeline depth 32")
		b.note(none, promises, "batches ÷ the faster of Redis and Valkey, replicated, pipeline depth 32")
	})
}

// measureOverload measures the throughput under ten times the load that the cluster can serve.
func (b *bench) overload() {
	b.stockade(func(c *cluster) {
		accepted := func(args ...string) float64 {
			out, err := exec.CommandContext(b.Context(), b.builds[0].program, append([]string{"bench", "hot", "--json", "--quiet",
				"--ops-url", c.StockadeAdminURLs[0], "--warmup", "1s", "--repeat", "0"}, args...)...).Output()
			b.must(err)
			var sale struct{ Rates struct{ Accepted float64 } }
			b.must(json.Unmarshal(out, &sale))
			return sale.Rates.Accepted
		}
		best := accepted("--connections", "256", "--duration", each.String())
		flood := accepted("--connections", "4096", "--duration", (3 * each).String(), "--patience", "500ms", "--rate", fmt.Sprint(10*best))
		b.note(atLeast(0.95), flood/best, "throughput at 10 times capacity ÷ peak throughput")
	})
}

// measurePeerRates measures the named peers with each number of callers. Without names, it measures all peers. The
// peers are slow enough that their Go clients are not the bottleneck.
func (b *bench) rates(callers []int, names ...string) {
	for _, k := range Kinds() {
		if len(names) > 0 && !slices.Contains(names, k.Name) {
			continue
		}
		b.Run(k.Name, func(t *testing.T) {
			p := open(t, k)
			for range rounds {
				b.must(p.Stock(t.Context(), plenty()*len(callers)))
				for _, n := range callers {
					b.note(none, sell(t, p, n)(each), "%s: reservations/s, %d connections", k.Name, n)
				}
			}
		})
	}
}

// ampleStock returns more units than any peer sells during one measurement.
func plenty() int { return 50_000 * int(each.Seconds()) }

// peerMeasurement returns a measurement in which concurrent callers reserve units from a peer as fast as they can.
func sell(t *testing.T, p Peer, callers int) load {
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
			_, err := p.Count(t.Context())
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
