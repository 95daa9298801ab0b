package peers

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"stockade/tests/harness/agedshop"
)

const (
	// fullTailDuration is the shortest sale that must include all background work. A shorter one is only a trial.
	fullTailDuration = time.Minute
	// maxTailRun limits the wait for an event.
	maxTailRun = 3 * time.Minute
	// tailWarmUp is how long the load runs before it is measured.
	tailWarmUp = paymentTime + 500*time.Millisecond

	storedOrders = 1_000_000
	waveSize     = 20_000           // The number of reservations that expire together.
	waveDelay    = 25 * time.Second // The time from the creation of those reservations to their expiry.
)

var (
	tailRounds   = intFromEnv("PEERS_ROUNDS", 3)
	tailDuration = secondsFromEnv("PEERS_SECONDS", fullTailDuration)
)

// buildNames names the subtests of benchmark.builds.
var buildNames = []string{"stockade", "before"}

// These phases are the subtests of a run. The last two follow the sale on Stockade's cluster with stored orders.
const (
	salePhase     = "sale"
	transferPhase = "transfer"
	backupPhase   = "backup"
)

// measureTail measures the latency at a fixed rate while the servers do their background work. Its subtests are named
// CASE/SYSTEM/PHASE.
func (b *benchmark) measureTail() {
	b.delays = cloudDelays
	b.buildProgram(".", "./stallprobe")
	backup := sync.OnceValue(func() string {
		defer debug.FreeOSMemory()
		return agedshop.Generate(b.T, agedshop.Config{Orders: storedOrders, Seed: 1}).BackupFile(b.T)
	})
	var table tailTable
	for round := range tailRounds {
		b.subtest("new", func(b *benchmark) {
			table.add("new", b.measureTailRound(round, 0, func() string { return "" }))
		})
		b.subtest("million", func(b *benchmark) {
			table.add("million", b.measureTailRound(round, storedOrders, backup))
		})
	}
	if len(table.rows) > 0 {
		fmt.Printf("\n%s\n", &table)
	}
}

// measureTailRound measures one system after another, and returns the results by system. Each round starts with another
// system.
func (b *benchmark) measureTailRound(round, orders int, backup func() string) map[string][]tailResult {
	systems := slices.Concat(buildNames[:len(b.builds)], []string{"redis"})
	results := make(map[string][]tailResult)
	for turn := range systems {
		i := (round + turn) % len(systems)
		b.subtest(systems[i], func(b *benchmark) {
			if i < len(b.builds) {
				results[systems[i]] = b.measureStockadeTail(b.builds[i], backup())
			} else {
				results[systems[i]] = b.measureRedisTail(orders)
			}
		})
	}
	return results
}

// orderKey returns the idempotency key of a reservation. It is as long as a UUID.
func orderKey(number int) string { return fmt.Sprintf("order-%030d", number) }

// unitCounts are the units that a system has stored.
type unitCounts struct {
	sold, reserved int
	wave           int // The units of the expiry wave that have not been released. They do not count as reserved.
}

// tailRun is one system under a steady load, parts of which are measured.
type tailRun struct {
	*benchmark
	system    *system
	events    *eventLog
	readUnits func() unitCounts

	load        *steadyLoad
	stopLoad    func()
	stopProbes  func() machineStalls
	unitsBefore unitCounts
	results     []tailResult
}

func (b *benchmark) startTailRun(s *system, protocol checkoutProtocol, events *eventLog, readUnits func() unitCounts) *tailRun {
	// A garbage collection of the load generator would delay requests.
	runtime.GC()
	gcPercent := debug.SetGCPercent(-1)
	b.Cleanup(func() { debug.SetGCPercent(gcPercent) })

	r := &tailRun{benchmark: b, system: s, events: events, readUnits: readUnits}
	r.stopProbes = b.watchMachine()
	client := b.connect(s, protocol.connections) // Each connection reserves a unit.
	r.unitsBefore = readUnits()
	r.load, r.stopLoad = b.startSteadyLoad(client, protocol)
	time.Sleep(tailWarmUp)
	return r
}

// measurePhase calls run if the phase is selected. The requests of the returned period count toward the phase.
func (r *tailRun) measurePhase(phase string, run func() period) {
	isSelected := false
	r.subtest(phase, func(*benchmark) { isSelected = true })
	if isSelected {
		r.results = append(r.results, tailResult{phase: phase, period: run()})
	}
}

// awaitSale waits for tailDuration. Unless the run is a trial, it fails the test if the expiry wave falls outside that
// time, and then waits for any required event that has not happened yet.
func (r *tailRun) awaitSale(waveAt time.Time, required []string) period {
	start := time.Now()
	time.Sleep(tailDuration)
	r.events.add(waveAt, "the expiry wave begins")
	if tailDuration >= fullTailDuration {
		remaining := r.readUnits().wave
		if r.unitsBefore.wave != waveSize || waveAt.Sub(start) < time.Second || remaining != 0 {
			r.Fatalf("the expiry wave was due after %v with %d reservations, of which %d remain; want all %d to expire during the sale",
				waveAt.Sub(start), r.unitsBefore.wave, remaining, waveSize)
		}
		for _, text := range required {
			at := r.awaitEvent(r.events, start, text)
			time.Sleep(time.Until(at.Add(time.Second))) // The work that follows the event counts too.
		}
	}
	return period{start, time.Now()}
}

// awaitEvent returns the time of an event that happens after start. It fails the test if the event takes too long.
func (b *benchmark) awaitEvent(events *eventLog, start time.Time, text string) time.Time {
	for deadline := time.Now().Add(maxTailRun - fullTailDuration); ; time.Sleep(eventPollInterval) {
		if at, found := events.find(start, text); found {
			return at
		}
		if b.Failed() || time.Now().After(deadline) {
			b.Fatalf("the event %q has not happened", text)
		}
	}
}

// finish stops the load, verifies the stored units, and returns the result of each measured phase.
func (r *tailRun) finish() []tailResult {
	r.stopLoad()
	stalls := r.stopProbes()
	after := r.readUnits()
	sold, reserved := after.sold-r.unitsBefore.sold, after.reserved-r.unitsBefore.reserved
	if sold != r.load.confirmed || sold+reserved != r.load.reserved {
		r.Errorf("%d units are sold and %d are reserved, but %d reservations and %d confirmations were acknowledged",
			sold, reserved, r.load.reserved, r.load.confirmed)
	}
	if r.Failed() {
		r.FailNow()
	}
	r.addLargeSyncs(r.events, r.system.Servers)
	for i := range r.results {
		result := &r.results[i]
		r.must(result.evaluate(r.load.requests, stalls))
		r.Log(result.timeline(r.events))
	}
	return r.results
}
