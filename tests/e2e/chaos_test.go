package e2e

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/testseed"
)

const (
	chaosMinutes = 0.5             // make chaos asks for more
	chaosPause   = 2 * time.Second // between two faults, at most

	// chaosProgress limits the time from the end of a fault until every shard works again.
	chaosProgress = 10 * time.Second

	// The name does not start with STOCKADE_, because a node takes such variables for its settings.
	chaosMinutesEnv = "CHAOS_MINUTES"
)

// TestChaos sells through three real processes while one, two or all of them are killed,
// paused and restarted at random. Clients retry every request until its outcome is known.
// In the end their answers must match the state of the cluster, to the unit.
func TestChaos(t *testing.T) {
	seed, lasts := chaosRun(t)
	nodes := sharedNodes(t)
	c := &chaos{t: t, seed: seed, nodes: nodes, campaign: newCampaign(t, seed, nodes, true)}
	c.run(lasts)
	c.verify()
}

func chaosRun(t *testing.T) (seed uint64, lasts time.Duration) {
	t.Helper()
	seed = chooseSeed(t)
	minutes := numberFrom(t, chaosMinutesEnv, chaosMinutes)
	t.Logf("again: %s=%d %s=%v go test -count=1 -run '^%s$' ./tests/e2e", testseed.Env, seed, chaosMinutesEnv, minutes, t.Name())
	return seed, time.Duration(minutes * float64(time.Minute))
}

// chaos is one run. Faults are made by one goroutine.
type chaos struct {
	t        *testing.T
	seed     uint64
	nodes    []*process
	campaign *campaign
	healed   []time.Time // when each fault had gone
	shards   works
}

// run makes one fault after the other.
func (c *chaos) run(lasts time.Duration) {
	c.campaign.start()
	r := rand.New(rand.NewPCG(c.seed, 0))
	faults := map[string]int{}
	var longest time.Duration
	for end := time.Now().Add(lasts); time.Now().Before(end) && !c.t.Failed(); {
		_, _ = c.shards.look(c.nodes) // commands applied so far do not count as progress
		faults[c.killOrStop(r)]++
		longest = max(longest, c.progress(chaosProgress))
		<-time.After(time.Duration(r.Int64N(int64(chaosPause))))
	}
	c.campaign.stop()
	c.t.Logf("%d answers that stand; faults: %v; longest from the end of a fault until every shard worked: %v",
		c.campaign.done.Load(), faults, longest)
}

// killOrStop makes a random fault, ends it, and returns its name.
func (c *chaos) killOrStop(r *rand.Rand) string {
	hit := make([]*process, 0, len(c.nodes))
	for _, i := range r.Perm(len(c.nodes))[:1+r.IntN(len(c.nodes))] {
		hit = append(hit, c.nodes[i])
	}
	switch r.IntN(4) {
	case 0:
		c.signal(hit, syscall.SIGSTOP)
		<-time.After(time.Duration(r.Int64N(int64(4 * time.Second))))
		c.signal(hit, syscall.SIGCONT)
		return "stopped " + strconv.Itoa(len(hit))
	case 1:
		c.signal(hit, syscall.SIGTERM)
		for _, p := range hit {
			if code := p.wait(c.t); code != 0 {
				c.t.Errorf("%s ended with %d", p.id, code)
			}
		}
		startAll(c.t, hit)
		return "terminated " + strconv.Itoa(len(hit))
	default:
		for _, p := range hit {
			p.kill(c.t)
		}
		<-time.After(time.Duration(r.Int64N(int64(2 * time.Second))))
		startAll(c.t, hit)
		return "killed " + strconv.Itoa(len(hit))
	}
}

func (c *chaos) signal(hit []*process, s syscall.Signal) {
	for _, p := range hit {
		p.signal(c.t, s)
	}
}

// progress waits until a request succeeds and every shard has applied commands. No node may
// have stopped itself.
func (c *chaos) progress(limit time.Duration) time.Duration {
	c.t.Helper()
	began := time.Now()
	c.healed = append(c.healed, began)
	before := c.campaign.done.Load()
	c.shards.begin()
	await.Eventually(c.t, "operations succeed in every shard", limit, func() error {
		for _, p := range c.nodes {
			if !p.running() {
				c.t.Fatalf("%s ended itself:\n%s", p.id, p.logTail())
			}
		}
		err := c.shards.goOn(c.nodes)
		if c.campaign.done.Load() == before {
			return errors.Join(errors.New("no operation has succeeded"), err)
		}
		return err
	})
	return time.Since(began)
}

// verify kills all nodes once more, and checks the clients' answers against the state of
// the cluster.
func (c *chaos) verify() {
	for _, p := range c.nodes {
		p.kill(c.t)
	}
	startAll(c.t, c.nodes)
	c.campaign.verify(c.healed)
}
