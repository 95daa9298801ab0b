package e2e

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	failoverKillsEnv = "FAILOVER_KILLS"
	// failoverRoutersEnv sets the number of standalone routers that receive the requests. By default, the nodes do.
	failoverRoutersEnv = "FAILOVER_ROUTERS"
	failoverRate       = 500             // requests per second
	failoverWindow     = 3 * time.Second // the measured time before and after a kill

	// electionTime is the time after which the shards of a killed node have new leaders.
	electionTime = 2 * time.Second
)

// TestFailover kills leaders under a steady load. It reports how long their shards are unavailable, the throughput
// of the other shards meanwhile, and the latencies while a node is down. It asserts only that each request reserves
// exactly one unit, because the times are meaningful only on an idle machine.
func TestFailover(t *testing.T) {
	kills := int(numberFromEnvOrSkip(t, failoverKillsEnv, "bench PART=failover"))
	nodes, targets := failoverCluster(t)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/failover", "", map[string]any{"on_hand": 100_000_000})
	l := newOpenLoop(t, nodes, targets)
	var killed []leaderKill
	for i := range kills {
		killed = append(killed, l.killLeader(i%proctest.ActiveShardCount))
	}
	sold := l.stop()
	if got := reconcileStock(t, nodes[0].Addresses, "failover"); int(got.Reserved) != len(sold) {
		t.Errorf("clients created %d reservations, want as many reserved units in %+v", len(sold), got)
	}
	t.Log(failoverTable(sold, killed))
	for _, k := range killed {
		if slow := k.describeSlowFailover(sold); slow != "" {
			t.Logf("kill at %v: %s", k.at.Round(time.Millisecond), slow)
		}
	}
	for _, p := range l.stalls {
		t.Logf("the load generator stalled from %v to %v", p.from.Round(time.Millisecond), p.to.Round(time.Millisecond))
	}
}

// failoverCluster starts the cluster. It returns the nodes, and the processes that receive the requests.
func failoverCluster(t *testing.T) (nodes, targets []*proctest.Process) {
	t.Helper()
	nodes = proctest.StartCluster(t)
	for i := range int(numberFromEnv(t, failoverRoutersEnv, 0)) {
		targets = append(targets, proctest.StartRouter(t, fmt.Sprintf("r%d", i+1), "--join", nodes[0].Gossip))
	}
	if len(targets) == 0 {
		targets = nodes
	}
	return nodes, targets
}

// purchase is a successful reserve request. Its times are relative to the start of the load.
type purchase struct {
	shard              int
	startedAt, endedAt time.Duration
}

// openLoop reserves units at a fixed rate, and records the shard and the times of each reservation.
type openLoop struct {
	t       *testing.T
	nodes   []*proctest.Process
	targets []*proctest.Process // receive the requests
	began   time.Time
	run     *loadRun

	mu               sync.Mutex
	sold             []purchase
	failuresByStatus map[int]int // Status 0 means that no response arrived.
	latestStart      time.Duration
	stalls           []loadStall
}

// loadStall is a period in which this machine did not run the load generator. Measurements around it say nothing
// about the cluster.
type loadStall struct{ from, to time.Duration }

// minLoadStall is the shortest delay of the load generator that is recorded as a stall.
const minLoadStall = 100 * time.Millisecond

func newOpenLoop(t *testing.T, nodes, targets []*proctest.Process) *openLoop {
	l := &openLoop{t: t, nodes: nodes, targets: targets, began: time.Now(), failuresByStatus: make(map[int]int)}
	l.run = startLoad(atRate(failoverRate), l.reserve)
	t.Cleanup(l.run.cancel)
	return l
}

// recordStart returns the start time of a request, and records a stall if the previous request started long before.
func (l *openLoop) recordStart() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Since(l.began)
	if now-l.latestStart > minLoadStall {
		l.stalls = append(l.stalls, loadStall{l.latestStart, now})
	}
	l.latestStart = now
	return now
}

// reserve reserves one unit, and retries on each target in turn.
func (l *openLoop) reserve(n int) error {
	begun := l.recordStart()
	resp, err := sendWithRetries(l.targets, n, clitest.Timeout, func(p *proctest.Process) (apitest.Response, error) {
		body := map[string]any{"sku": "failover", "quantity": 1, "ttl_seconds": 3600}
		resp, err := apitest.Call(http.MethodPost, p.HTTP, "/v1/reservations", fmt.Sprintf("failover-%d", n), body)
		if resp.Status != http.StatusCreated {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.failuresByStatus[resp.Status]++
		}
		return resp, err
	})
	var reservation api.Reservation
	if err := decodeSuccess(resp, err, &reservation); err != nil {
		return err
	}
	if resp.Status != http.StatusCreated || reservation.ID == "" {
		return fmt.Errorf("got %d %s, want 201 with an ID", resp.Status, resp.Body)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sold = append(l.sold, purchase{shard: shardOfID(reservation.ID), startedAt: begun, endedAt: time.Since(l.began)})
	return nil
}

// stop ends the load, waits for all responses, and returns the requests, all of which must have succeeded.
func (l *openLoop) stop() []purchase {
	l.run.stop()
	l.run.expectNoFailures(l.t, "reserve requests")
	return l.sold
}

// shardOfID returns the shard that issued a reservation ID. It is in the first 16 bits, and each character has 5
// bits.
func shardOfID(id string) (shard int) {
	const alphabet = "0123456789abcdefghjkmnpqrstvwxyz"
	for _, c := range strings.ToLower(strings.TrimPrefix(id, "r-")[:4]) {
		shard = shard<<5 | strings.IndexRune(alphabet, c)
	}
	return shard >> 4
}

// leaderKill records when a leader was killed.
type leaderKill struct {
	at        time.Duration
	ledShards []int // shards that the killed node led
}

// killLeader kills the leader of a shard, and restarts it after a while.
func (l *openLoop) killLeader(shard int) leaderKill {
	time.Sleep(failoverWindow)
	leaders := l.waitForLeaders()
	victim := l.nodes[slices.IndexFunc(l.nodes, func(p *proctest.Process) bool { return p.ID == leaders[shard] })]
	k := leaderKill{at: time.Since(l.began)}
	victim.Kill(l.t)
	for s, leader := range leaders {
		if leader == victim.ID {
			k.ledShards = append(k.ledShards, s)
		}
	}
	time.Sleep(electionTime + failoverWindow)
	victim.Start(l.t)
	victim.WaitUntilReady(l.t)
	time.Sleep(electionTime) // The replicas of the node catch up.
	return k
}

// waitForLeaders waits until every shard has a leader, and returns the leaders' node IDs by shard.
func (l *openLoop) waitForLeaders() []string {
	var leaders []string
	await.Eventually(l.t, "all shards have leaders", func() error {
		var view api.Cluster
		if err := getJSON(l.nodes[0].Ops, "/v1/cluster", &view); err != nil {
			return err
		}
		leaders = make([]string, proctest.ActiveShardCount)
		for _, s := range view.Shards {
			if s.Leader == nil {
				return fmt.Errorf("shard %d has no leader", s.Shard)
			}
			leaders[s.Shard] = *s.Leader
		}
		return nil
	})
	return leaders
}

// failoverGoal is how soon after a kill a shard should serve requests again.
const failoverGoal = 1500 * time.Millisecond

// describeSlowFailover describes the longest gap between successful requests of each shard around the kill. It
// returns an empty string if all failovers met failoverGoal.
func (k leaderKill) describeSlowFailover(sold []purchase) string {
	late := false
	for _, s := range k.ledShards {
		late = late || timeUntilSuccess(sold, s, k.at) > failoverGoal
	}
	if !late {
		return ""
	}
	text := fmt.Sprintf("the node led the shards %v;", k.ledShards)
	for s := range proctest.ActiveShardCount {
		last := k.at - failoverWindow
		var from, longest time.Duration
		in := endedBetween(sold, last, k.at+2*failoverWindow, func(p purchase) bool { return p.shard == s })
		slices.SortFunc(in, func(a, b purchase) int { return cmp.Compare(a.endedAt, b.endedAt) })
		for _, p := range in {
			if gap := p.endedAt - last; gap > longest {
				from, longest = last, gap
			}
			last = p.endedAt
		}
		text += fmt.Sprintf(" shard %d had no success for %v, starting at %v;", s, longest.Round(time.Millisecond), (from - k.at).Round(time.Millisecond))
	}
	return text
}

func failoverTable(sold []purchase, kills []leaderKill) string {
	slices.SortFunc(sold, func(a, b purchase) int { return cmp.Compare(a.startedAt, b.startedAt) })
	var outages, allAlive, oneDead []float64
	var others []float64
	for _, k := range kills {
		for _, s := range k.ledShards {
			outages = append(outages, timeUntilSuccess(sold, s, k.at).Seconds())
		}
		elsewhere := func(p purchase) bool { return !slices.Contains(k.ledShards, p.shard) }
		if len(k.ledShards) < proctest.ActiveShardCount {
			before := endedBetween(sold, k.at-failoverWindow, k.at, elsewhere)
			after := endedBetween(sold, k.at, k.at+failoverWindow, elsewhere)
			others = append(others, float64(len(after))/float64(len(before)))
		}
		allAlive = append(allAlive, latencies(startedBetween(sold, k.at-failoverWindow, k.at))...)
		oneDead = append(oneDead, latencies(startedBetween(sold, k.at+electionTime, k.at+electionTime+failoverWindow))...)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d kills of a leader at %d requests/s\n", len(kills), failoverRate)
	b.WriteString("| Measurement | Count | Minimum | Median | p99 | Maximum |\n|---|---|---|---|---|---|\n")
	for _, row := range []struct {
		name   string
		values []float64
	}{
		{"Time until the next success on a shard of the killed node, s", outages},
		{"Sales of the other shards, after the kill ÷ before", others},
		{"Latency with all nodes, s", allAlive},
		{"Latency with one node down, s", oneDead},
	} {
		v := row.values
		slices.Sort(v)
		if len(v) == 0 {
			fmt.Fprintf(&b, "| %s | 0 | | | | |\n", row.name)
			continue
		}
		fmt.Fprintf(&b, "| %s | %d | %.4f | %.4f | %.4f | %.4f |\n", row.name, len(v), v[0], v[len(v)/2], v[len(v)*99/100], v[len(v)-1])
	}
	return b.String()
}

// timeUntilSuccess returns the time from at until the first success of a later request on a shard.
func timeUntilSuccess(sold []purchase, shard int, at time.Duration) time.Duration {
	first := time.Duration(-1)
	for _, p := range sold {
		if p.shard == shard && p.startedAt >= at && (first < 0 || p.endedAt < first) {
			first = p.endedAt
		}
	}
	return first - at
}

func endedBetween(sold []purchase, from, to time.Duration, match func(purchase) bool) (in []purchase) {
	for _, p := range sold {
		if from <= p.endedAt && p.endedAt < to && match(p) {
			in = append(in, p)
		}
	}
	return in
}

func startedBetween(sold []purchase, from, to time.Duration) (in []purchase) {
	for _, p := range sold {
		if from <= p.startedAt && p.startedAt < to {
			in = append(in, p)
		}
	}
	return in
}

// latencies returns the duration of each request in seconds.
func latencies(sold []purchase) []float64 {
	took := make([]float64, len(sold))
	for i, p := range sold {
		took[i] = (p.endedAt - p.startedAt).Seconds()
	}
	return took
}
