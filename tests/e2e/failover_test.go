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

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

const (
	failoverKillsEnv = "FAILOVER_KILLS"
	// Number of routers without a node to send requests through; 0: through the nodes.
	failoverRoutersEnv = "FAILOVER_ROUTERS"
	sharedShardCount   = 6                    // the default
	openLoopInterval   = 2 * time.Millisecond // between two requests
	failoverWindow     = 3 * time.Second      // before a kill, and after it

	// electionTime is the time after which the shards of a dead node have new leaders.
	electionTime = 2 * time.Second
)

// TestFailover kills leaders under a steady load. It shows how long their shards sell
// nothing, what the other shards sell meanwhile, and the latencies while a node is dead. It
// only asserts that everything is sold exactly once: the times mean something on an idle
// machine only.
func TestFailover(t *testing.T) {
	kills := int(numberFromEnvOrSkip(t, failoverKillsEnv, "failover"))
	nodes, targets := failoverCluster(t)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/failover", "", map[string]any{"on_hand": 100_000_000})
	l := newOpenLoop(t, nodes, targets)
	var killed []leaderKill
	for i := range kills {
		killed = append(killed, l.killLeader(i%sharedShardCount))
	}
	sold := l.stop()
	if got := reconcileStock(t, nodes[0].addresses, "failover"); int(got.Reserved) != len(sold) {
		t.Errorf("%d reservations; %+v", len(sold), got)
	}
	t.Log(failoverTable(sold, killed))
	for _, k := range killed {
		if slow := k.describeSlowFailover(sold); slow != "" {
			t.Logf("kill at %v: %s", k.at.Round(time.Millisecond), slow)
		}
	}
	for _, p := range l.stalls {
		t.Logf("the machine stood from %v to %v", p.from.Round(time.Millisecond), p.to.Round(time.Millisecond))
	}
}

// failoverCluster starts the nodes, and the processes that requests go through.
func failoverCluster(t *testing.T) (nodes, targets []*process) {
	t.Helper()
	nodes = sharedNodes(t)
	for i := range int(numberFromEnv(t, failoverRoutersEnv, 0)) {
		targets = append(targets, startRouter(t, fmt.Sprintf("r%d", i+1), "--join", nodes[0].Gossip))
	}
	if len(targets) == 0 {
		targets = nodes
	}
	return nodes, targets
}

// purchase is a request that succeeded. Times are relative to the start of the load.
type purchase struct {
	shard              int
	startedAt, endedAt time.Duration
}

// openLoop sends requests at a steady pace, answered or not, so that an outage does not
// hide latencies.
type openLoop struct {
	t        *testing.T
	nodes    []*process
	targets  []*process // targets of the requests
	began    time.Time
	stopping chan struct{}
	pacer    sync.WaitGroup
	clients  sync.WaitGroup

	mu               sync.Mutex
	sold             []purchase
	failuresByStatus map[int]int // answers that were no success, by status; 0: none came
	stalls           []loadStall
}

// loadStall is a time in which this machine did not run the load: measurements around it say
// nothing about the cluster.
type loadStall struct{ from, to time.Duration }

// minLoadStall is the shortest delay of the load that is recorded as a pause.
const minLoadStall = 100 * time.Millisecond

func newOpenLoop(t *testing.T, nodes, targets []*process) *openLoop {
	l := &openLoop{t: t, nodes: nodes, targets: targets, began: time.Now(), stopping: make(chan struct{}), failuresByStatus: make(map[int]int)}
	l.pacer.Go(func() {
		pace := time.NewTicker(openLoopInterval)
		defer pace.Stop()
		last := time.Duration(0)
		for n := 0; ; n++ {
			select {
			case <-l.stopping:
				return
			case <-pace.C:
				l.clients.Go(func() { l.reserve(n) })
			}
			now := time.Since(l.began)
			if now-last > minLoadStall {
				l.mu.Lock()
				l.stalls = append(l.stalls, loadStall{last, now})
				l.mu.Unlock()
			}
			last = now
		}
	})
	return l
}

// reserve reserves a unit, trying one process after the other.
func (l *openLoop) reserve(n int) {
	begun := time.Since(l.began)
	resp, err := sendWithRetries(l.targets, n, clitest.Timeout, func(p *process) (apitest.Response, error) {
		body := map[string]any{"sku": "failover", "quantity": 1, "ttl_seconds": 3600}
		resp, err := apitest.Call(http.MethodPost, p.HTTP, "/v1/reservations", fmt.Sprintf("failover-%d", n), body)
		if resp.Status != http.StatusCreated {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.failuresByStatus[resp.Status]++
		}
		return resp, err
	})
	match := reservationIDPattern.FindSubmatch(resp.Body)
	if err != nil || resp.Status != http.StatusCreated || match == nil {
		l.t.Errorf("request %d: %v %d %s", n, err, resp.Status, resp.Body)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sold = append(l.sold, purchase{shard: shardOfID(string(match[1])), startedAt: begun, endedAt: time.Since(l.began)})
}

// stop waits for all answers.
func (l *openLoop) stop() []purchase {
	close(l.stopping)
	l.pacer.Wait()
	l.clients.Wait()
	return l.sold
}

// shardOfID is the shard that gave an id: its first 16 bits, five to a character.
func shardOfID(id string) (shard int) {
	const alphabet = "0123456789abcdefghjkmnpqrstvwxyz"
	for _, c := range strings.ToLower(strings.TrimPrefix(id, "r-")[:4]) {
		shard = shard<<5 | strings.IndexRune(alphabet, c)
	}
	return shard >> 4
}

// leaderKill describes one kill.
type leaderKill struct {
	at        time.Duration
	ledShards []int // shards that the killed node led
}

// killLeader kills the leader of a shard, and restarts it after a while.
func (l *openLoop) killLeader(shard int) leaderKill {
	<-time.After(failoverWindow)
	leaders := l.waitForLeaders()
	victim := l.nodes[slices.IndexFunc(l.nodes, func(p *process) bool { return p.id == leaders[shard] })]
	k := leaderKill{at: time.Since(l.began)}
	victim.kill(l.t)
	for s, leader := range leaders {
		if leader == victim.id {
			k.ledShards = append(k.ledShards, s)
		}
	}
	<-time.After(electionTime + failoverWindow)
	victim.start(l.t)
	victim.waitUntilReady(l.t)
	<-time.After(electionTime) // its replicas catch up
	return k
}

// waitForLeaders are the leaders of all shards, as a node knows them.
func (l *openLoop) waitForLeaders() []string {
	var leaders []string
	await.Eventually(l.t, "all shards have leaders", clitest.Timeout, func() error {
		var view api.Cluster
		apitest.MustCall(l.t, http.StatusOK, http.MethodGet, l.nodes[0].Ops, "/v1/cluster", "", nil).Decode(l.t, &view)
		leaders = make([]string, sharedShardCount)
		for _, s := range view.Shards {
			if s.Leader == nil {
				return fmt.Errorf("shard %d has none", s.Shard)
			}
			leaders[s.Shard] = *s.Leader
		}
		return nil
	})
	return leaders
}

// failoverGoal is how soon a shard should sell again.
const failoverGoal = 1500 * time.Millisecond

// describeSlowFailover describes each shard around a kill after which one sold nothing for too long: the
// longest time without a success, and when it began.
func (k leaderKill) describeSlowFailover(sold []purchase) string {
	late := false
	for _, s := range k.ledShards {
		late = late || timeUntilSuccess(sold, s, k.at) > failoverGoal
	}
	if !late {
		return ""
	}
	text := fmt.Sprintf("it led %v;", k.ledShards)
	for s := range sharedShardCount {
		last, from, longest := k.at-failoverWindow, time.Duration(0), time.Duration(0)
		in := endedBetween(sold, last, k.at+2*failoverWindow, func(p purchase) bool { return p.shard == s })
		slices.SortFunc(in, func(a, b purchase) int { return cmp.Compare(a.endedAt, b.endedAt) })
		for _, p := range in {
			if gap := p.endedAt - last; gap > longest {
				from, longest = last, gap
			}
			last = p.endedAt
		}
		text += fmt.Sprintf(" shard %d nothing for %v from %v on;", s, longest.Round(time.Millisecond), (from - k.at).Round(time.Millisecond))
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
		if len(k.ledShards) < sharedShardCount {
			before := endedBetween(sold, k.at-failoverWindow, k.at, elsewhere)
			after := endedBetween(sold, k.at, k.at+failoverWindow, elsewhere)
			others = append(others, float64(len(after))/float64(len(before)))
		}
		allAlive = append(allAlive, latencies(startedBetween(sold, k.at-failoverWindow, k.at))...)
		oneDead = append(oneDead, latencies(startedBetween(sold, k.at+electionTime, k.at+electionTime+failoverWindow))...)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d kills of a leader at %.0f requests/s\n", len(kills), 1/openLoopInterval.Seconds())
	fmt.Fprintf(&b, "%-58s %6s %8s %8s %8s %8s\n", "", "count", "least", "median", "p99", "most")
	for _, row := range []struct {
		name   string
		values []float64
	}{
		{"until the next success on a shard of the killed node, s", outages},
		{"sold by the other shards, after to before", others},
		{"latency with all nodes, s", allAlive},
		{"latency with one node dead, s", oneDead},
	} {
		v := row.values
		slices.Sort(v)
		if len(v) == 0 {
			fmt.Fprintf(&b, "%-58s %6d\n", row.name, 0)
			continue
		}
		fmt.Fprintf(&b, "%-58s %6d %8.4f %8.4f %8.4f %8.4f\n", row.name, len(v), v[0], v[len(v)/2], v[len(v)*99/100], v[len(v)-1])
	}
	return b.String()
}

// timeUntilSuccess is the time from a moment to the first success of a later request.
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

// latencies are in seconds.
func latencies(sold []purchase) []float64 {
	took := make([]float64, len(sold))
	for i, p := range sold {
		took[i] = (p.endedAt - p.startedAt).Seconds()
	}
	return took
}
