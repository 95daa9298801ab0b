package clustersim

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/shard/shardrpc"
	"stockade/tests/checker"
)

const (
	defaultShards = 3
	clientCount   = 6
	scarceStock   = 6  // of each SKU: they run short now and then from the beginning to the end
	ampleStock    = 80 // sold in the course of a run
	ampleEvery    = 4  // every fourth cluster has that much

	longTTL       = 24 * time.Hour
	shortTTL      = 3 * time.Second
	longTTLSKU    = "c" // the SKU that has no short holds
	pairBundleSKU = "p" // consists of two units of a: who asks for two of these asks for one of that
	keylessSKU    = "d" // the one that is sold without keys

	// maxVirtualTime bounds a run in virtual time: a cluster that hangs fails the test
	// instead of spinning through years.
	maxVirtualTime = 2 * time.Hour
	// heapLimit bounds it in memory, some twenty times of what is usual.
	heapLimit = 4 << 30

	// recoveryTimeout is how soon after the last fault has gone something succeeds again,
	// and startTimeout how soon a node that was opened votes again.
	recoveryTimeout = 10 * time.Second
	startTimeout    = time.Minute
	maxLogTimeLag   = time.Minute // by which log time may be late after a start of all hosts

	maxRejectionStaleness = 50 * time.Millisecond // of what a refusal is founded on
	linearizationTimeout  = 5 * time.Second       // for the order of the calls of one SKU

	seedsEnv  = "CLUSTERSIM_SEEDS"
	seedEnv   = "CLUSTERSIM_SEED"
	faultsEnv = "CLUSTERSIM_FAULTS" // of one run
	logEnv    = "CLUSTERSIM_LOG"    // not empty: nodes log to the standard error
)

const (
	defaultSeeds  = 1
	defaultFaults = 20
)

// TestRandomFaults sells through clusters in virtual time while one to three faults at a
// time happen to them.
func TestRandomFaults(t *testing.T) {
	fallback := uint64(defaultFaults)
	if testing.Short() {
		fallback = 8
	}
	seeds, faultsPerRun := uintFromEnv(t, seedsEnv, defaultSeeds), uintFromEnv(t, faultsEnv, fallback)
	first, runs := rand.Uint64(), seeds
	if fixed := os.Getenv(seedEnv); fixed != "" {
		first, runs = uintFromEnv(t, seedEnv, 0), 1
	}
	virtualTime, lateOutcomes, faultCounts, completedByKind := time.Duration(0), map[checker.Outcome]int{}, map[string]int{}, map[checker.Kind]int{}
	for seed := first; seed < first+runs; seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Logf("again: %s=%d %s=%d go test -count=1 -run '^TestCluster$' ./tests/clustersim", seedEnv, seed, faultsEnv, faultsPerRun)
			sim := simulate(t, seed, func(sim *simulation) { sim.faultCount = int(faultsPerRun) }, (*simulation).injectFaults)
			virtualTime += sim.duration
			for fault, runs := range sim.faultCounts {
				faultCounts[fault] += runs
			}
			for outcome, runs := range sim.lastThirdOutcomes() {
				lateOutcomes[outcome] += runs
			}
			for kind, runs := range sim.report.Done {
				completedByKind[kind] += runs
			}
		})
		if t.Failed() {
			break
		}
	}
	t.Logf("%d runs, %v of virtual time; in their last thirds %v", runs, virtualTime.Round(time.Second), lateOutcomes)
	// A stock that is gone tests nothing. One run alone may have sold it.
	if runs > 1 && !t.Failed() && (lateOutcomes[checker.Held] == 0 || lateOutcomes[checker.Short] == 0 || lateOutcomes[checker.Canceled] == 0) {
		t.Error("there was nothing to compete for until the end")
	}
	if enough := 20 * uint64(len(allFaults)); !t.Failed() && runs*faultsPerRun >= enough {
		for _, kind := range []checker.Kind{checker.Extend, checker.Change, checker.Ship, checker.Return, checker.Restock, checker.Adjust, checker.Count} {
			if completedByKind[kind] == 0 {
				t.Errorf("among %v there is none of this kind: %s", completedByKind, kind)
			}
		}
		for _, f := range allFaults {
			if faultCounts[f.name] == 0 {
				t.Errorf("of %d faults none was: %s", runs*faultsPerRun, f.name)
			}
		}
	}
}

// simulate sells through a cluster while trouble is made, and judges what clients were
// told. Prepare may change what the cluster is made of.
func simulate(t *testing.T, seed uint64, prepare func(*simulation), injectFaults func(*simulation, *rand.Rand)) *simulation {
	var sim *simulation
	inVirtualTime(t, func(t *testing.T) {
		sim = newRun(t, seed)
		prepare(sim)
		sim.run(func(rng *rand.Rand) { injectFaults(sim, rng) })
		sim.duration = time.Since(sim.startedAt)
	})
	if !t.Failed() {
		sim.checkHistory(t) // out of virtual time: its patience is real
	}
	return sim
}

func uintFromEnv(t *testing.T, env string, fallback uint64) uint64 {
	text := os.Getenv(env)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", env, err)
	}
	return n
}

// simulation is one cluster with its clients and faults. Faults are made by one goroutine,
// each client is another.
type simulation struct {
	*cluster
	seed           uint64
	faultCount     int
	scarce         bool
	initialStock   int // of each SKU
	skus           []string
	maxOrderPause  time.Duration
	sendsBuyerIDs  bool         // clients say who they are
	activeShards   atomic.Int32 // shards
	deadline       time.Time
	stopping       atomic.Bool
	clientsRunning sync.WaitGroup // clients, until they have got their last answers

	recorder       *checker.Recorder
	completedCalls atomic.Int64 // calls that were answered
	reservations   reservationLog
	finalState     checker.Final
	report         checker.Report

	faultCounts     map[string]int // of the goroutine that makes faults
	longestRecovery time.Duration  // the longest recovery
	startedAt       time.Time
	duration        time.Duration
	timeline        []string // what happened, to be shown when the run fails
	stockLog        stockLog
	stateHashes     stateHashLog
}

func newRun(t *testing.T, seed uint64) *simulation {
	stock, scarce := scarceStock, seed%ampleEvery != 0
	if !scarce {
		stock = ampleStock
	}
	sim := &simulation{
		cluster: newCluster(t, seed, defaultHosts, defaultShards), seed: seed, scarce: scarce, initialStock: stock, skus: []string{"a", "b", longTTLSKU, keylessSKU},
		maxOrderPause: 150 * time.Millisecond, startedAt: time.Now(), deadline: time.Now().Add(maxVirtualTime), faultCounts: map[string]int{},
		recorder: checker.NewRecorder(), finalState: checker.Final{Status: map[string]checker.Outcome{}, Has: map[string]int{}, Taken: map[string]int{}, OnHand: map[string]int{}},
		stateHashes: stateHashLog{seen: map[replicaPosition]observedHash{}},
	}
	sim.activeShards.Store(defaultShards)
	return sim
}

// logf adds a line to the script.
func (sim *simulation) logf(format string, args ...any) {
	sim.timeline = append(sim.timeline, fmt.Sprintf("%9.3f s  ", time.Since(sim.startedAt).Seconds())+fmt.Sprintf(format, args...))
}

// run sells while trouble is made, and looks at what is left.
func (sim *simulation) run(injectFaults func(rng *rand.Rand)) {
	defer sim.close()
	defer func() {
		if sim.t.Failed() {
			now := time.Since(sim.startedAt)
			sim.t.Logf("what the leaders had:\n%s", sim.stockLog.between(now-4*time.Second, now))
			sim.t.Logf("what happened:\n%s", strings.Join(sim.timeline, "\n"))
		}
	}()
	if err := sim.openAll(); err != nil {
		sim.t.Fatal(err)
	}
	sim.createSKUs()
	for i := range clientCount {
		sim.clientsRunning.Go(sim.newClient(i).runOrders)
	}
	sim.clientsRunning.Go(sim.newClient(clientCount).runStockChanges)
	sim.clientsRunning.Go(func() { sim.stockLog.sampleUntilStopped(sim) })
	injectFaults(rand.New(rand.NewPCG(sim.seed, 1)))
	sim.stopping.Store(true)
	sim.clientsRunning.Wait()
	sim.t.Logf("%d sectors lost, longest recovery %v; %v", sim.lostSectors.Load(), sim.longestRecovery, sim.faultCounts)
	if !sim.t.Failed() {
		sim.powerCycleAll()
		sim.readFinalState()
	}
}

// createSKUs makes the SKUs, and tells that what they have sold is shipped: without that they can't be counted. Half of b is
// still to come, which must make no difference.
func (sim *simulation) createSKUs() {
	put := func(sku string, body map[string]any) {
		sim.eventually("the SKU is created", startTimeout, func() error {
			resp, err := sim.hosts[0].call(true, http.MethodPut, "/v1/skus/"+sku, "", body)
			if err == nil && resp.status != http.StatusCreated && resp.status != http.StatusOK {
				err = fmt.Errorf("%d %s", resp.status, resp.body)
			}
			return err
		})
	}
	defer put(pairBundleSKU, map[string]any{"components": []map[string]any{{"sku": "a", "quantity": 2}}})
	for _, sku := range sim.skus {
		body := map[string]any{"on_hand": sim.initialStock, "default_ttl_seconds": 86_400, "max_ttl_seconds": 86_400, "late_confirm": "reject"}
		body["on_hand"], body["backorder_limit"] = sim.initialStock-sim.backorderLimit(sku), sim.backorderLimit(sku)
		put(sku, body)
		sim.eventually("the SKU is shipped", startTimeout, func() error {
			resp, err := sim.hosts[0].call(true, http.MethodPost, "/v1/skus/"+sku+"/ship", "", map[string]any{"sold_before": longAgo})
			if err == nil && resp.status != http.StatusOK {
				err = fmt.Errorf("%d %s", resp.status, resp.body)
			}
			return err
		})
	}
}

// backorderLimit is how many units of a SKU are sold before they are there.
func (sim *simulation) backorderLimit(sku string) int {
	if sku == "b" {
		return sim.initialStock / 2
	}
	return 0
}

// injectFaults makes faults, one to three at a time.
func (sim *simulation) injectFaults(rng *rand.Rand) {
	for i := 0; i < sim.faultCount && !sim.t.Failed(); {
		var heals []func() error
		for range 1 + rng.IntN(3) {
			f := allFaults[rng.IntN(len(allFaults))]
			if f.name == "a file is damaged" && len(heals) > 0 || f.name == clockJumpFault && sim.seed%2 == 0 {
				continue // the one needs a cluster that is whole, of the other half of the runs are without
			}
			heal, err := f.inject(sim, rng)
			if err != nil {
				sim.t.Errorf("%s: %v", f.name, err)
				return
			}
			sim.faultCounts[f.name]++
			i++
			heals = append(heals, heal)
			if f.name == "a file is damaged" {
				break
			}
			<-time.After(time.Duration(rng.Int64N(int64(time.Second))))
		}
		<-time.After(time.Duration(rng.Int64N(int64(4 * time.Second))))
		sim.logf("mended")
		healedAt, before := time.Now(), sim.progressCounters()
		for _, heal := range heals {
			if err := heal(); err != nil {
				sim.t.Error(err)
				return
			}
		}
		sim.restartStoppedNodes()
		sim.waitForProgressSince(healedAt, before)
		<-time.After(time.Duration(rng.Int64N(int64(2 * time.Second))))
	}
}

// restartStoppedNodes does what a supervisor of processes does: it starts what has ended.
func (sim *simulation) restartStoppedNodes() {
	for _, h := range sim.hosts {
		if n := h.runningNode(); n != nil {
			if err := sim.takeFatalError(n); err != nil {
				sim.logf("%s has ended itself: %v", h.name, err)
				sim.faultCounts["nodes that ended themselves"]++
				h.detachNode()
				_ = n.Close(context.Background()) // the reason was told
			}
		}
		h.reconnect()
	}
	if err := sim.openAll(); err != nil {
		sim.t.Errorf("open: %v", err)
	}
}

// waitForProgress waits until the cluster has achieved something more.
func (sim *simulation) waitForProgress() {
	sim.waitForProgressSince(time.Now(), sim.progressCounters())
}

// waitForProgressSince waits until the cluster goes on after the faults were mended, and keeps the
// longest such time. Clients never stop asking for something.
func (sim *simulation) waitForProgressSince(healedAt time.Time, before []uint64) {
	sim.eventually("the cluster goes on", time.Until(healedAt.Add(recoveryTimeout)), func() error {
		for i, n := range sim.progressCounters() {
			if i < len(before) && n <= before[i] && !sim.t.Failed() {
				return fmt.Errorf("%d is %d, as before", i, n)
			}
		}
		return nil
	})
	sim.longestRecovery = max(sim.longestRecovery, time.Since(healedAt))
}

// progressCounters counts what must grow: how many commands each shard has applied, as far as a
// living node knows. Where all may be sold, and refusals enter no log, it is the answers.
func (sim *simulation) progressCounters() []uint64 {
	if !sim.scarce {
		return []uint64{uint64(sim.completedCalls.Load())}
	}
	all := make([]uint64, sim.activeShards.Load())
	for _, h := range sim.hosts {
		s, err := h.status()
		if err != nil {
			continue
		}
		for _, shard := range s.Shards {
			if int(shard.Shard) < len(all) {
				all[shard.Shard] = max(all[shard.Shard], shard.Commands)
			}
		}
	}
	return all
}

// waitUntilHealthy waits until all replicas vote and every shard has a leader.
func (sim *simulation) waitUntilHealthy() {
	sim.restartStoppedNodes()
	sim.eventually("the cluster is whole", startTimeout, func() error {
		leaders := 0
		for _, h := range sim.members() {
			s, err := h.status()
			if err != nil {
				return err
			}
			for _, shard := range s.Shards {
				if shard.Rebuilding {
					return fmt.Errorf("shard %d is being rebuilt on %s", shard.Shard, h.name)
				}
				if shard.Ready {
					leaders++
				}
			}
		}
		if leaders < defaultShards {
			return fmt.Errorf("%d leaders are ready", leaders)
		}
		return nil
	})
}

// status is what a node says of itself.
func (h *host) status() (shardrpc.Status, error) {
	n := h.runningNode()
	if n == nil {
		return shardrpc.Status{}, errConnectionRefused
	}
	return n.Local().Status(context.Background())
}

// eventually polls until f is nil. In virtual time the pauses cost nothing.
func (sim *simulation) eventually(condition string, timeout time.Duration, check func() error) {
	sim.t.Helper()
	deadline := time.Now().Add(timeout)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for err := check(); err != nil; err = check() {
		if now := time.Now(); now.After(deadline) || now.After(sim.deadline) {
			sim.stopping.Store(true)
			sim.t.Fatalf("not within %v: %s: %v", timeout, condition, err)
		}
		<-tick.C
	}
}

// powerCycleAll takes the power from all hosts at once.
func (sim *simulation) powerCycleAll() {
	for _, h := range sim.hosts {
		if err := h.losePower(h.disk.Draw()); err != nil {
			sim.t.Error(err)
		}
	}
	sim.waitUntilHealthy()
}

// readFinalState reads what the cluster has in the end.
func (sim *simulation) readFinalState() {
	sim.retryAbandonedRequests()
	<-time.After(2 * mediumTTL) // all but long holds have ended
	sim.finalState.At = sim.recorder.Since(time.Now())
	for _, id := range sim.reservations.ids {
		got := sim.readReservation(id)
		sim.finalState.Status[id], sim.finalState.Has[id] = got.Outcome, got.Has
	}
	sim.checkReplicasAgree()
	for _, sku := range sim.skus {
		got := sim.readReconciliation(sku)
		if !got.Balanced || got.InTransit != 0 {
			sim.t.Errorf("%s: the cluster says %+v", sku, got)
		}
		shortfall := max(0, got.Short+got.Backordered-sim.backorderLimit(sku))
		sim.finalState.Taken[sku], sim.finalState.OnHand[sku] = got.Reserved+got.Committed, got.Available+got.Reserved+got.Committed+got.SafetyStock-shortfall
	}
}

// retryAbandonedRequests sends what was given up, or refused, once more. What was given up because it
// was never done must not be a repetition. What was refused may be: an attempt that arrived
// after the refusal was a new request.
func (sim *simulation) retryAbandonedRequests() {
	for _, req := range sim.reservations.abandoned {
		sim.eventually("key "+req.Key+" is asked for again", recoveryTimeout, func() error {
			attempt := sim.recorder.Begin(req.Call)
			resp, err := sim.hosts[0].call(false, http.MethodPost, req.path, req.Key, req.body)
			got := checker.ParseAnswer(req.Kind, resp.status, resp.body)
			recorded := got
			recorded.Expires = toVirtualTime(got.Expires)
			attempt.End(recorded)
			if err != nil || resp.status >= http.StatusInternalServerError {
				return fmt.Errorf("%d %s %w", resp.status, resp.body, err)
			}
			if resp.replayed && !req.rejected {
				sim.t.Errorf("the client of key %s was told that it has nothing, and it has %s; it heard:\n%s", req.Key, resp.body, strings.Join(req.attemptLog, "\n"))
			}
			if got.ID != "" {
				sim.reservations.addID(got.ID)
			}
			return nil
		})
	}
}

// readReservation is what a reservation is.
func (sim *simulation) readReservation(id string) (got checker.Answer) {
	sim.eventually("reservation "+id+" is read", recoveryTimeout, func() error {
		resp, err := sim.hosts[0].call(false, http.MethodGet, "/v1/reservations/"+id, "", nil)
		if err != nil {
			return err
		}
		got = checker.ParseAnswer(checker.Read, resp.status, resp.body)
		if got.Outcome == checker.Unknown || got.Outcome == checker.NotDone {
			return fmt.Errorf("%d %s", resp.status, resp.body)
		}
		return nil
	})
	return got
}

// checkHistory holds what clients were told against what a correct stock could have told
// them, and against what the cluster has in the end.
func (sim *simulation) checkHistory(t *testing.T) {
	rules := checker.Rules{Stock: map[string]int{}, Slack: maxClockError, Late: maxLogTimeLag, Stale: maxRejectionStaleness, Patience: linearizationTimeout}
	if sim.faultCounts[clockJumpFault] > 0 { // by days: log time that was ahead stays so until clocks agree again
		rules.Late = maxVirtualTime
	}
	for _, sku := range sim.skus {
		rules.Stock[sku] = sim.initialStock
	}
	calls := sim.recorder.Calls()
	sim.report = checker.Check(calls, rules, &sim.finalState)
	t.Log(sim.report)
	for _, v := range sim.report.Violations {
		t.Errorf("%s", v)
	}
	if len(sim.report.Violations) > 0 {
		for _, v := range sim.report.Violations[:1] {
			for _, c := range v.Calls {
				t.Logf("what the leaders had:\n%s", sim.stockLog.between(c.Begin-3*time.Second, c.End+10*time.Second))
			}
		}
		t.Logf("what happened:\n%s", strings.Join(sim.timeline, "\n"))
	}
}

// lastThirdOutcomes counts the outcomes of the last third of the calls.
func (sim *simulation) lastThirdOutcomes() map[checker.Outcome]int {
	calls, counts := sim.recorder.Calls(), map[checker.Outcome]int{}
	for _, c := range calls[len(calls)*2/3:] {
		counts[c.Outcome]++
	}
	return counts
}

// reconciliation are what the audit says of a SKU.
type reconciliation struct {
	Available   int  `json:"available"`
	SafetyStock int  `json:"safety_stock"`
	Short       int  `json:"short"`
	Backordered int  `json:"backordered"`
	Reserved    int  `json:"reserved"`
	Committed   int  `json:"committed"`
	InTransit   int  `json:"in_transit"`
	Balanced    bool `json:"balanced"`
}

func (sim *simulation) readReconciliation(sku string) (s reconciliation) {
	sim.eventually("the audit is answered", recoveryTimeout, func() error {
		resp, err := sim.hosts[0].call(true, http.MethodGet, "/v1/skus/"+sku+"/audit", "", nil)
		if err == nil && resp.status != http.StatusOK {
			err = fmt.Errorf("%d %s", resp.status, resp.body)
		}
		if err != nil {
			return err
		}
		s = reconciliation{}
		return json.Unmarshal(resp.body, &s)
	})
	return s
}
