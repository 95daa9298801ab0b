package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
	"stockade/tests/harness/stubrouter"
)

// lastingOutageTimeout is the time after which buyers who still wait count as never served. Recovery normally takes
// seconds. The tests report that time and do not assert it, because it depends on the machine.
const lastingOutageTimeout = 3 * clitest.Timeout

// These constants are how long a buyer waits for one response before closing the connection.
const (
	longBuyerTimeout = 30 * time.Second
	libraryTimeout   = 2500 * time.Millisecond // as in the client libraries
)

// TestOutage checks that the retries after an outage or a burst of traffic do not cause a lasting outage at HAProxy.
func TestOutage(t *testing.T) {
	numberFromEnvOrSkip(t, chaosMinutesEnv, "chaos")
	t.Run("all nodes down", testAllNodesDown)
	t.Run("burst at slow routers", testBurstAtSlowRouters)
}

// testBurstAtSlowRouters sends 15 seconds of work in a burst, from buyers who abandon an attempt as the client
// libraries do. If HAProxy forwards requests that are abandoned or about to be, no attempt succeeds and the retries
// never end. The routers are stubs with a fixed latency, so that their capacity does not depend on the machine.
func testBurstAtSlowRouters(t *testing.T) {
	const (
		latency  = 400 * time.Millisecond
		capacity = int(routerSlots * time.Second / latency) // requests per second
	)
	routers, authority := stubrouter.Start(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		select {
		case <-time.After(latency):
			w.WriteHeader(http.StatusCreated)
		case <-r.Context().Done():
		}
	})
	front := startHAProxy(t, clitest.RandomLoopbackPrefix()+"1", authority, routers, fewSlots...)
	s := newBuyerLoad(t, front, "burst", libraryTimeout)
	s.startArrivals(t, "shop-", atRate(4))
	// The burst lasts as long as one attempt and the pause after it, so that the retries arrive evenly.
	const burst = 15 * capacity
	began := time.Now()
	rate := float64(burst) / (libraryTimeout + time.Second).Seconds()
	s.startArrivals(t, "burst-", atRate(int(rate)).limitedTo(burst))
	await.EventuallyWithin(t, "the buyers are served", lastingOutageTimeout, func() error {
		if bought, waiting := s.bought.Load(), s.waiting.Load(); bought < int64(burst) || waiting > 0 {
			return fmt.Errorf("%d buyers were served, and %d are still waiting", bought, waiting)
		}
		return nil
	})
	t.Logf("%d buyers were served after %v", burst, time.Since(began).Round(100*time.Millisecond))
}

// testAllNodesDown stops all nodes for half a minute while buyers keep arriving, at two routers that have a tenth of a
// core each. A buyer whose request fails retries after a second, so thousands are waiting when the nodes return.
func testAllNodesDown(t *testing.T) {
	nodes := proctest.NewNodes(t.TempDir())
	for _, p := range nodes {
		p.StartWithCleanup(t)
	}
	proctest.StartAll(t, nodes)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/outage", "", map[string]any{"on_hand": 1_000_000})
	routers, authority := startTLSRouters(t, nodes[0])
	s := startBuyerLoad(t, clitest.RandomLoopbackPrefix()+"1", authority, routers, "outage", 100)
	var throttles sync.WaitGroup
	t.Cleanup(throttles.Wait)
	for _, p := range routers {
		throttles.Go(func() { throttle(t.Context(), p) })
	}
	time.Sleep(5 * time.Second)
	for _, p := range nodes {
		p.Kill(t)
	}
	time.Sleep(30 * time.Second)
	proctest.StartAll(t, nodes)
	waiting := s.waiting.Load()
	took, err := s.waitUntilServed()
	t.Logf("%d buyers waited, and were served after %v", waiting, took)
	if err != nil {
		t.Error(err)
	}
}

// throttle lets a process run for a tenth of the time.
func throttle(ctx context.Context, p *proctest.Process) {
	for ctx.Err() == nil {
		_ = p.Cmd.Process.Signal(syscall.SIGSTOP)
		time.Sleep(90 * time.Millisecond)
		_ = p.Cmd.Process.Signal(syscall.SIGCONT)
		time.Sleep(10 * time.Millisecond)
	}
}

// buyerLoad sends buyers through HAProxy at a steady rate. Each attempt uses a new connection, as in PHP.
type buyerLoad struct {
	client *http.Client
	url    string
	sku    string
	ctx    context.Context
	// waiting counts the buyers without a unit who had a failed attempt or have waited for a second.
	waiting atomic.Int64
	bought  atomic.Int64
}

// startBuyerLoad starts HAProxy on a host, and sends the given number of buyers per second through it.
func startBuyerLoad(t *testing.T, host, authority string, routers []*proctest.Process, sku string, rate int) *buyerLoad {
	t.Helper()
	s := newBuyerLoad(t, startHAProxy(t, host, authority, routers), sku, longBuyerTimeout)
	s.startArrivals(t, "shop-", atRate(rate))
	return s
}

// newBuyerLoad returns a load without buyers. Its buyers stop when the test ends.
func newBuyerLoad(t *testing.T, front, sku string, timeout time.Duration) *buyerLoad {
	t.Helper()
	return &buyerLoad{
		client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: timeout},
		url:    "http://" + front + "/v1/reservations",
		sku:    sku,
		ctx:    t.Context(),
	}
}

// startArrivals starts buyers on a schedule until the test ends. Their idempotency keys have the given prefix.
func (l *buyerLoad) startArrivals(t *testing.T, keyPrefix string, schedule loadSchedule) {
	run := startLoad(schedule, func(number int) error {
		l.buy(fmt.Sprint(keyPrefix, number))
		return nil
	})
	t.Cleanup(run.stop)
}

// buy retries a reserve request until it succeeds or the test ends.
func (l *buyerLoad) buy(key string) {
	var late sync.Once
	markWaiting := func() { late.Do(func() { l.waiting.Add(1) }) }
	slowTimer := time.AfterFunc(time.Second, markWaiting)
	for l.ctx.Err() == nil {
		// The URL is valid.
		r, _ := http.NewRequestWithContext(l.ctx, http.MethodPost, l.url, strings.NewReader(`{"sku":"`+l.sku+`","quantity":1,"ttl_seconds":60}`))
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Idempotency-Key", key)
		if resp, err := l.client.Do(r); err == nil {
			_, _ = io.Copy(io.Discard, resp.Body)
			_ = resp.Body.Close()
			if resp.StatusCode == http.StatusCreated {
				break
			}
		}
		markWaiting()
		time.Sleep(time.Second)
	}
	slowTimer.Stop()
	markWaiting()
	l.waiting.Add(-1)
	l.bought.Add(1)
}

// waitUntilServed waits until another buyer has succeeded and no buyer is waiting, and returns how long that took.
// It returns an error if the outage lasts.
func (l *buyerLoad) waitUntilServed() (took time.Duration, err error) {
	began, bought := time.Now(), l.bought.Load()
	err = await.Poll(lastingOutageTimeout, func() error {
		if waiting := l.waiting.Load(); waiting > 0 || l.bought.Load() == bought {
			return fmt.Errorf("the load balancer has not recovered from the fault, and %d buyers are still waiting", waiting)
		}
		return nil
	})
	return time.Since(began).Round(100 * time.Millisecond), err
}
