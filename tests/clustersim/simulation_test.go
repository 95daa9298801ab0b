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

	"stockade/shard"
	"stockade/shard/shardrpc"
	"stockade/tests/checker"
)

const (
	defaultShards = 3
	clientCount   = 6
	scarceStock   = 6  // units per SKU; they run out repeatedly during a run
	ampleStock    = 80 // units per SKU; they sell out gradually during a run
	ampleEvery    = 4  // Every fourth seed uses ampleStock.

	longTTL       = 24 * time.Hour
	shortTTL      = 3 * time.Second
	longTTLSKU    = "c" // is never reserved with shortTTL
	pairBundleSKU = "p" // a bundle of two units of "a", used to order exactly two
	keylessSKU    = "d" // is reserved without idempotency keys

	// maxVirtualTime bounds a run, so that a stuck cluster fails the test instead of simulating years.
	maxVirtualTime = 2 * time.Hour
	// heapLimit bounds the memory of a run. It is about twenty times the usual amount.
	heapLimit = 4 << 30

	// recoveryTimeout is how soon the cluster must make progress after the last fault has ended. startTimeout is
	// how soon a restarted node must vote again.
	recoveryTimeout = 10 * time.Second
	startTimeout    = time.Minute
	maxLogTimeLag   = time.Minute // how far log time may lag after all hosts restart

	// maxRejectionStaleness is the maximum age of the stock levels on which a rejection is based.
	maxRejectionStaleness = 50 * time.Millisecond
	// linearizationTimeout limits the search for a valid order of the calls of one SKU.
	linearizationTimeout = 5 * time.Second

	seedsEnv  = "CLUSTERSIM_SEEDS"  // the number of runs
	faultsEnv = "CLUSTERSIM_FAULTS" // the number of faults in each run
	logEnv    = "CLUSTERSIM_LOG"    // If it is set, nodes log to standard error.
)

const defaultSeeds = 1

// simulate runs clients against a cluster while it calls injectFaults, and then checks the responses that the
// clients received. The function prepare can change the simulation before the cluster starts.
func simulate(t *testing.T, seed uint64, prepare func(*simulation), injectFaults func(*simulation, *rand.Rand)) *simulation {
	var sim *simulation
	inVirtualTime(t, func(t *testing.T) {
		sim = newSimulation(t, seed)
		prepare(sim)
		sim.run(func(rng *rand.Rand) { injectFaults(sim, rng) })
	})
	if !t.Failed() {
		sim.checkHistory(t) // The checker's timeout needs real time.
	}
	return sim
}

// uintFromEnv returns the number in an environment variable, or fallback if the variable is not set.
func uintFromEnv(t *testing.T, env string, fallback uint64) uint64 {
	text := os.Getenv(env)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s must be a non-negative integer: %v", env, err)
	}
	return n
}

// simulation is one cluster with its clients and faults. One goroutine injects the faults, and each client has its
// own goroutine.
type simulation struct {
	*cluster
	layout         layout
	faultCount     int
	scarce         bool
	initialStock   int // of each SKU
	skus           []string
	maxOrderPause  time.Duration
	sendsBuyerIDs  bool // whether reserve requests have a buyer_id
	activeShards   atomic.Int32
	deadline       time.Time
	stopping       atomic.Bool
	clientsRunning sync.WaitGroup // counts the clients until their last response

	recorder       *checker.Recorder
	completedCalls atomic.Int64 // calls that received a final response
	reservations   reservationLog
	finalState     checker.FinalState
	report         checker.Report

	faultCounts     map[string]int // used only by the goroutine that injects faults
	faultyHosts     []*host        // the hosts that the current group of faults affects
	longestRecovery time.Duration
	startedAt       time.Time
	timeline        []string // the injected faults, which are logged if the run fails
	stockLog        stockLog
	stateHashes     stateHashLog
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	sim := &simulation{
		cluster: newCluster(t, seed, defaultHosts, defaultShards), skus: []string{"a", "b", longTTLSKU, keylessSKU},
		maxOrderPause: 150 * time.Millisecond, startedAt: time.Now(), deadline: time.Now().Add(maxVirtualTime), faultCounts: map[string]int{},
		recorder:    checker.NewRecorder(),
		finalState:  checker.FinalState{StatusByReservationID: map[string]checker.Outcome{}, ReservationUnits: map[string]int{}, ReservedOrCommitted: map[string]int{}, OnHand: map[string]int{}},
		stateHashes: stateHashLog{seen: map[replicaPosition]observedHash{}},
	}
	sim.setScarce(seed%ampleEvery != 0)
	sim.activeShards.Store(defaultShards)
	return sim
}

// setScarce selects scarceStock or ampleStock for a simulation that has not started.
func (sim *simulation) setScarce(scarce bool) {
	sim.scarce, sim.initialStock = scarce, ampleStock
	if scarce {
		sim.initialStock = scarceStock
	}
}

// logf adds a line to the timeline.
func (sim *simulation) logf(format string, args ...any) {
	sim.timeline = append(sim.timeline, fmt.Sprintf("%9.3f s  ", time.Since(sim.startedAt).Seconds())+fmt.Sprintf(format, args...))
}

// run starts the cluster and the clients, and calls injectFaults. It then stops the clients, cuts the power of all
// hosts, and reads the final state.
func (sim *simulation) run(injectFaults func(rng *rand.Rand)) {
	defer sim.close()
	defer func() {
		if sim.t.Failed() {
			now := time.Since(sim.startedAt)
			sim.t.Logf("stock on the leaders:\n%s", sim.stockLog.between(now-4*time.Second, now))
			sim.t.Logf("timeline:\n%s", strings.Join(sim.timeline, "\n"))
		}
	}()
	sim.start()
	sim.createSKUs()
	for i := range clientCount {
		sim.clientsRunning.Go(sim.newClient(i).runOrders)
	}
	sim.clientsRunning.Go(sim.newClient(clientCount).runStockChanges)
	sim.clientsRunning.Go(func() { sim.stockLog.sampleUntilStopped(sim) })
	if sim.layout == grown {
		sim.growAndSplit()
	}
	injectFaults(rand.New(rand.NewPCG(sim.seed, 1)))
	sim.stopping.Store(true)
	sim.clientsRunning.Wait()
	sim.t.Logf("%d sectors lost, longest recovery %v; %v", sim.lostSectors.Load(), sim.longestRecovery, sim.faultCounts)
	if !sim.t.Failed() {
		sim.powerCycleAll()
		sim.readFinalState()
	}
}

// start starts the nodes of the members, and the standalone routers.
func (sim *simulation) start() {
	if err := sim.openAll(); err != nil {
		sim.t.Fatal(err)
	}
	for _, h := range sim.routers {
		h.startRouter()
	}
}

// createSKUs creates the SKUs, and reports a shipment for each, which inventory counts require. Half the stock of
// "b" is a backorder limit, which must not change any outcome.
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

// backorderLimit returns how many units of a SKU can be sold before they are in stock.
func (sim *simulation) backorderLimit(sku string) int {
	if sku == "b" {
		return sim.initialStock / 2
	}
	return 0
}

// restartStoppedNodes acts like a process supervisor: it starts every member whose node has exited.
func (sim *simulation) restartStoppedNodes() {
	for _, h := range sim.hosts {
		sim.prepareRestart(h)
	}
	if err := sim.openAll(); err != nil {
		sim.t.Errorf("restarting the nodes failed: %v", err)
	}
}

// prepareRestart closes the host's node if it has exited, and connects the host to the network.
func (sim *simulation) prepareRestart(h *host) {
	if n := h.runningNode(); n != nil {
		if err := sim.takeFatalError(n); err != nil {
			sim.logf("%s exited: %v", h.name, err)
			sim.faultCounts["nodes that exited"]++
			sim.exitAfterFatalError(h, n)
		}
	}
	h.reconnect()
}

// exitAfterFatalError closes a failed node, and ends its process. A node with a stuck part keeps its data directory locked
// until the process ends.
func (sim *simulation) exitAfterFatalError(h *host, n *shard.Node) {
	if err := n.Close(context.Background()); err != nil {
		sim.logf("%s did not close cleanly: %v", h.name, err)
	}
	if err := h.kill(); err != nil {
		sim.t.Errorf("ending the process of %s failed: %v", h.name, err)
	}
}

// waitForProgress waits until all progress counters have grown.
func (sim *simulation) waitForProgress() {
	sim.waitForProgressSince(time.Now(), sim.progressCounters())
}

// waitForProgressSince waits until all progress counters exceed before, and updates longestRecovery. The clients
// send requests all the time, so a healthy cluster always makes progress.
func (sim *simulation) waitForProgressSince(healedAt time.Time, before []uint64) {
	sim.eventually("the cluster makes progress", time.Until(healedAt.Add(recoveryTimeout)), func() error {
		for i, n := range sim.progressCounters() {
			if i < len(before) && n <= before[i] && !sim.t.Failed() {
				return fmt.Errorf("progress counter %d is still %d", i, n)
			}
		}
		return nil
	})
	sim.longestRecovery = max(sim.longestRecovery, time.Since(healedAt))
}

// progressCounters returns the number of commands that each active shard has applied, as far as the running nodes
// know. With ample stock, it returns the number of completed calls instead. Such a run can sell out, and rejections
// are not written to the log.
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
				all[shard.Shard] = max(all[shard.Shard], shard.AppliedCommands)
			}
		}
	}
	return all
}

// waitUntilHealthy restarts stopped nodes, and waits until no replica is rebuilding and every shard has a ready
// leader.
func (sim *simulation) waitUntilHealthy() {
	sim.restartStoppedNodes()
	sim.eventually("the cluster is healthy", startTimeout, func() error {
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
				if shard.IsReadyLeader {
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

// status returns the status that the host's node reports, or errConnectionRefused if no node is running.
func (h *host) status() (shardrpc.Status, error) {
	n := h.runningNode()
	if n == nil {
		return shardrpc.Status{}, errConnectionRefused
	}
	return n.LocalRPC().Status(context.Background())
}

// eventually polls check until it returns nil, and fails the test after timeout. Polling costs no real time.
func (sim *simulation) eventually(condition string, timeout time.Duration, check func() error) {
	sim.t.Helper()
	deadline := time.Now().Add(timeout)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for err := check(); err != nil; err = check() {
		if now := time.Now(); now.After(deadline) || now.After(sim.deadline) {
			sim.stopping.Store(true)
			sim.t.Fatalf("timed out after %v waiting until %s: %v", timeout, condition, err)
		}
		<-tick.C
	}
}

// powerCycleAll cuts the power of all hosts at once, and waits until the cluster is healthy again.
func (sim *simulation) powerCycleAll() {
	for _, h := range sim.hosts {
		if err := h.losePower(h.disk.RandomCrashMode()); err != nil {
			sim.t.Error(err)
		}
	}
	sim.waitUntilHealthy()
}

// readFinalState reads all reservations and stock levels into finalState, and checks that the replicas agree.
func (sim *simulation) readFinalState() {
	sim.retryAbandonedRequests()
	<-time.After(2 * mediumTTL) // Only reservations with longTTL stay open.
	sim.finalState.At = sim.recorder.SinceStart(time.Now())
	for _, id := range sim.reservations.ids {
		got := sim.readReservation(id)
		sim.finalState.StatusByReservationID[id], sim.finalState.ReservationUnits[id] = got.Outcome, got.ReservationUnits
	}
	sim.checkReplicasAgree()
	for _, sku := range sim.skus {
		got := sim.readReconciliation(sku)
		if !got.Balanced || got.InTransit != 0 {
			sim.t.Errorf("the stock reconciliation of %s is %+v, want it balanced with no units in transit", sku, got)
		}
		shortfall := max(0, got.Short+got.Backordered-sim.backorderLimit(sku))
		sim.finalState.ReservedOrCommitted[sku] = got.Reserved + got.Committed
		sim.finalState.OnHand[sku] = got.Available + got.Reserved + got.Committed + got.SafetyStock - shortfall
	}
}

// retryAbandonedRequests sends each abandoned or rejected request once more. A request whose responses all said
// "not applied" must not be replayed. A rejected request may be replayed, because a delayed attempt that arrived
// after the rejection counts as a new request.
func (sim *simulation) retryAbandonedRequests() {
	for _, req := range sim.reservations.abandoned {
		sim.eventually("key "+req.Key+" is retried", recoveryTimeout, func() error {
			attempt := sim.recorder.Begin(req.Call)
			resp, err := sim.hosts[0].call(false, http.MethodPost, req.path, req.Key, req.body)
			got := checker.ParseResponse(req.Kind, resp.status, resp.body)
			attempt.End(got)
			if err != nil || resp.status >= http.StatusInternalServerError {
				return fmt.Errorf("%d %s %w", resp.status, resp.body, err)
			}
			if resp.replayed && !req.rejected {
				sim.t.Errorf("key %s was reported as not applied, but its retry replays %s; earlier responses:\n%s", req.Key, resp.body, strings.Join(req.attemptLog, "\n"))
			}
			if got.ID != "" {
				sim.reservations.addID(got.ID)
			}
			return nil
		})
	}
}

// readReservation returns the current state of a reservation.
func (sim *simulation) readReservation(id string) (got checker.Response) {
	sim.eventually("reservation "+id+" is read", recoveryTimeout, func() error {
		resp, err := sim.hosts[0].call(false, http.MethodGet, "/v1/reservations/"+id, "", nil)
		if err != nil {
			return err
		}
		got = checker.ParseResponse(checker.Read, resp.status, resp.body)
		if got.Outcome == checker.Unknown || got.Outcome == checker.NotExecuted {
			return fmt.Errorf("%d %s", resp.status, resp.body)
		}
		return nil
	})
	return got
}

// checkHistory checks that a correct inventory could have given the recorded responses, and that they match the
// final state of the cluster.
func (sim *simulation) checkHistory(t *testing.T) {
	rules := checker.Rules{InitialStock: map[string]int{}, MaxClockAhead: maxClockError, MaxClockBehind: maxLogTimeLag, MaxRejectionStaleness: maxRejectionStaleness, LinearizationTimeout: linearizationTimeout}
	// After a jump of many hours, log time stays ahead until the clocks agree again.
	if sim.faultCounts[clockJumpFault] > 0 {
		rules.MaxClockBehind = maxVirtualTime
	}
	for _, sku := range sim.skus {
		rules.InitialStock[sku] = sim.initialStock
	}
	calls := sim.recorder.Calls()
	sim.report = checker.Check(calls, rules, &sim.finalState)
	t.Log(sim.report)
	for _, v := range sim.report.Violations {
		t.Errorf("consistency violation: %s", v)
	}
	if len(sim.report.Violations) > 0 {
		for _, v := range sim.report.Violations[:1] {
			for _, c := range v.Calls {
				t.Logf("stock on the leaders:\n%s", sim.stockLog.between(c.Begin-3*time.Second, c.End+10*time.Second))
			}
		}
		t.Logf("timeline:\n%s", strings.Join(sim.timeline, "\n"))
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

// reconciliation contains the totals from the stock reconciliation of a SKU.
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
	sim.eventually("the stock reconciliation is read", recoveryTimeout, func() error {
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
