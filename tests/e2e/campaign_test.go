package e2e

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/clitest"
	"stockade/tests/checker"
)

const (
	campaignClients = 8
	campaignPace    = 80 * time.Millisecond

	// campaignRecent is younger than the retention: such reservations are still known.
	campaignRecent = 10 * time.Minute
	briefHold      = 2 * time.Second

	// Limits of clock differences: how far log time may be ahead of this machine's clock,
	// and how old the data behind a refusal may be.
	campaignSlack  = 200 * time.Millisecond
	campaignLate   = time.Minute // how far log time may be behind: the time that all nodes were down
	campaignStale  = 50 * time.Millisecond
	campaignOrder  = 20 * time.Second // limit for finding one order of all calls of a SKU
	campaignOrders = 2 * time.Minute  // and of all SKUs: long campaigns have hundreds

	fewCalls = 1000 // too few for buyers to compete

	// historyDir gets the history of a failed campaign.
	historyDir     = "../../bin"
	historyFileEnv = "HISTORY_FILE" // one to check again
	historyKeyEnv  = "HISTORY_KEY"  // an idempotency key in it to draw
)

// Each sale of a campaign has two SKUs of its own, one with long holds and one with short
// ones. They are plentiful at first, run short, and are nearly or entirely sold out when
// the next sale begins. One more SKU never runs short.
const (
	campaignSale = 30 * time.Second
	saleStock    = 20
	plenty       = "plenty"
	plentyStock  = 10_000_000
)

// campaignStock is how many units of a SKU there are.
func campaignStock(sku string) int {
	if sku == plenty {
		return plentyStock
	}
	return saleStock
}

// campaign runs clients that buy. They send each attempt to another node, some requests to
// two nodes at once, and retry while the outcome is unknown. In the end the recorded
// answers are checked against one correct stock.
type campaign struct {
	t        *testing.T
	seed     uint64
	buyers   int
	nodes    []*process
	doors    []*process // that clients ask: the nodes, and routers if there are some
	recorder *checker.Recorder
	heard    func(status int) // is told of each answer; may be nil
	ships    bool
	done     atomic.Int64 // final answers
	over     atomic.Bool
	ended    chan struct{} // closed when it is over
	once     sync.Once
	clients  sync.WaitGroup
	sale     atomic.Int64 // the present one

	// selling is read-locked during each request. A test locks it to hold the clients back.
	selling sync.RWMutex

	mu     sync.Mutex
	recent map[string]time.Time // reservations by when a client last had an answer about them
}

// newCampaign creates the SKUs. Its cleanup stops the clients before the nodes. ships is false if one of these has
// a version that does not know shipments and counts.
func newCampaign(t *testing.T, seed uint64, nodes []*process, ships bool) *campaign {
	t.Helper()
	c := &campaign{t: t, seed: seed, buyers: campaignClients, nodes: nodes, doors: nodes, recorder: checker.NewRecorder(), recent: map[string]time.Time{}, ended: make(chan struct{}), ships: ships}
	t.Cleanup(c.stop)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/"+plenty, "", map[string]any{"on_hand": plentyStock, "default_ttl_seconds": 86_400})
	c.open(0)
	return c
}

// skusOf are those of a sale.
func skusOf(sale int64) (long, brief string) {
	return fmt.Sprintf("long-%d", sale), fmt.Sprintf("brief-%d", sale)
}

// open begins a sale.
func (c *campaign) open(sale int64) {
	long, brief := skusOf(sale)
	for sku, hold := range map[string]int{long: 86_400, brief: int(briefHold.Seconds())} {
		body := map[string]any{"on_hand": saleStock, "default_ttl_seconds": hold, "max_ttl_seconds": 86_400}
		a, err := insist(c.nodes, int(sale), 2*clitest.Timeout, func(p *process) (apitest.Response, error) {
			return apitest.Call(http.MethodPut, p.Ops, "/v1/skus/"+sku, "", body)
		})
		// It exists if an earlier attempt with unknown outcome was applied.
		if err != nil || a.Status >= http.StatusBadRequest && !strings.Contains(string(a.Body), "sku-exists") {
			c.t.Errorf("make %s: %d %s %v", sku, a.Status, a.Body, err)
		}
		if !c.ships {
			continue
		}
		// Without this the SKU can't be counted.
		a, err = insist(c.nodes, int(sale), 2*clitest.Timeout, func(p *process) (apitest.Response, error) {
			return apitest.Call(http.MethodPost, p.Ops, "/v1/skus/"+sku+"/ship", "", map[string]any{"sold_before": "1999-12-31T00:00:00Z"})
		})
		if err != nil || a.Status != http.StatusOK {
			c.t.Errorf("ship %s: %d %s %v", sku, a.Status, a.Body, err)
		}
	}
	c.sale.Store(sale)
}

// openAll begins one sale after the other.
func (c *campaign) openAll() {
	next := time.NewTicker(campaignSale)
	defer next.Stop()
	for {
		select {
		case <-next.C:
			c.open(c.sale.Load() + 1)
		case <-c.ended:
			return
		}
	}
}

// start starts the clients.
func (c *campaign) start() {
	c.clients.Go(c.openAll)
	c.clients.Go(c.restock)
	for i := range c.buyers {
		c.clients.Go(func() {
			b := &buyer{c: c, number: i, rand: rand.New(rand.NewPCG(c.seed, uint64(i)+1))}
			for n := 0; !c.over.Load() && !c.t.Failed(); n++ {
				<-time.After(time.Duration(b.rand.Int64N(int64(campaignPace))))
				b.buy(fmt.Sprintf("campaign-%d-%d", i, n))
			}
		})
	}
}

// stop stops the clients and waits for them.
func (c *campaign) stop() {
	c.over.Store(true)
	c.once.Do(func() { close(c.ended) })
	c.clients.Wait()
}

// buyer is one client.
type buyer struct {
	c      *campaign
	number int
	rand   *rand.Rand
}

// buy reserves, then confirms or cancels most reservations; some are extended or returned.
// Most units come back, so that clients compete until the end of the sale.
func (b *buyer) buy(key string) {
	long, brief := skusOf(b.c.sale.Load())
	sku := []string{long, plenty, brief}[b.rand.IntN(3)]
	call := checker.Call{Client: b.number, Kind: checker.Reserve, Key: key, SKU: sku, Units: 1 + b.rand.IntN(3)}
	body := map[string]any{"sku": sku, "quantity": call.Units}
	got := b.reserve(call, body)
	if got.Outcome != checker.Held {
		return
	}
	action := [...]checker.Kind{checker.Confirm, checker.Cancel, ""}[b.rand.IntN(3)]
	if sku != plenty && action == checker.Confirm && b.rand.IntN(20) > 2 || sku == long && action == "" {
		action = checker.Cancel
	}
	call.ID = got.ID
	wait := time.Duration(0)
	if sku == brief {
		wait = briefHold
	}
	if b.rand.IntN(8) == 0 {
		wait *= 2 // to see it after it has expired
		b.extend(call, wait)
	}
	<-time.After(time.Duration(b.rand.Int64N(int64(wait) + 1)))
	if action == "" {
		return
	}
	done := b.act(call, action, nil, false)
	if action != checker.Confirm || done.Outcome != checker.Sold {
		return
	}
	if b.c.ships && b.rand.IntN(2) == 0 {
		b.act(call, checker.Ship, nil, b.rand.IntN(4) == 0)
	}
	if b.rand.IntN(3) == 0 {
		b.takeBack(call)
	}
}

// reserve sends a reservation, sometimes to two nodes at once.
func (b *buyer) reserve(call checker.Call, body any) checker.Answer {
	first, twice := b.rand.IntN(len(b.c.doors)), b.rand.IntN(10) == 0
	var again sync.WaitGroup
	if twice {
		again.Go(func() { b.c.insist(first+1, call, "/v1/reservations", body) })
	}
	got := b.c.insist(first, call, "/v1/reservations", body)
	again.Wait()
	return got
}

// insist sends a request to one node after the other until it has a final answer. Each
// attempt is a call in the history.
func (c *campaign) insist(first int, call checker.Call, path string, body any) (got checker.Answer) {
	c.selling.RLock()
	defer c.selling.RUnlock()
	_, err := insist(c.doors, first, 2*clitest.Timeout, func(p *process) (apitest.Response, error) {
		call.Server = p.id
		attempt := c.recorder.Begin(call)
		addr, key := p.HTTP, call.Op
		switch call.Kind {
		case checker.Reserve:
			key = call.Key
		case checker.Restock, checker.Adjust, checker.Count:
			addr, key = p.Ops, call.Key
		}
		a, err := c.send(addr, path, key, body)
		got = checker.ParseAnswer(call.Kind, a.Status, a.Body)
		attempt.End(got)
		if c.heard != nil && err == nil {
			c.heard(a.Status)
		}
		return a, err
	})
	switch {
	case got.Code == belowReserved && err == nil: // a valid refusal
	case err != nil || got.Outcome == checker.Refused || got.Outcome == checker.Unknown || got.Outcome == checker.Odd:
		c.t.Errorf("client %d, %s of %s: %s %s %v", call.Client, call.Kind, call.Key, got.Outcome, got.Code, err)
	case got.ID != "":
		c.mu.Lock()
		c.recent[got.ID] = time.Now()
		c.mu.Unlock()
	}
	c.done.Add(1)
	return got
}

// send sends one request. Without an answer the status is 0, or 503 if no connection was
// made and so nothing was sent.
func (c *campaign) send(addr, path, key string, body any) (apitest.Response, error) {
	a, err := apitest.Call(http.MethodPost, addr, path, key, body)
	if err == nil {
		return a, nil
	}
	<-time.After(campaignPace / 4)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return apitest.Response{Status: http.StatusServiceUnavailable}, err
	}
	return apitest.Response{}, err
}

// campaignRules are the limits that a history is checked with.
func campaignRules(calls []checker.Call) checker.Rules {
	r := checker.Rules{
		Stock: map[string]int{plenty: plentyStock}, Slack: campaignSlack, Late: campaignLate, Stale: campaignStale,
		Retake: true,
	}
	for _, c := range calls {
		r.Stock[c.SKU] = campaignStock(c.SKU)
	}
	r.Patience = min(campaignOrder, campaignOrders/time.Duration(len(r.Stock)))
	return r
}

// verify checks the recorded answers against the final state of the cluster. healed has the
// end of each fault.
func (c *campaign) verify(healed []time.Time) {
	final := c.look()
	calls := c.recorder.Calls()
	report := checker.Check(calls, campaignRules(calls), &final)
	showReport(c.t, report)
	since := make([]time.Duration, len(healed))
	for i, at := range healed {
		since[i] = c.recorder.Since(at)
	}
	for _, at := range checker.Progress(calls, since, chaosProgress) {
		c.t.Errorf("nothing succeeded within %v after %v, when a fault had gone", chaosProgress, at)
	}
	c.contested(calls)
	c.busy(report)
	if c.t.Failed() {
		c.keep(calls, report)
	}
}

// contested fails a campaign without competition: sales that sold nothing, or served
// everybody, test little.
func (c *campaign) contested(calls []checker.Call) {
	late := map[checker.Outcome]int{}
	from := calls[len(calls)-1].Begin * 2 / 3 // by time: a node that starts refuses hundreds of calls a second
	for _, call := range calls {
		if call.Begin > from && call.SKU != plenty {
			late[call.Outcome]++
		}
	}
	c.t.Logf("in the last third, without the SKU of which there is plenty: %v", late)
	if len(calls) < fewCalls {
		c.t.Logf("only %d calls: this machine does much else", len(calls))
		return
	}
	if late[checker.Held] == 0 || late[checker.Short] == 0 || late[checker.Canceled] == 0 {
		c.t.Error("there was nothing to compete for until the end")
	}
}

// showReport fails the test if there are violations.
func showReport(t *testing.T, report checker.Report) {
	t.Helper()
	t.Log(report)
	for _, v := range report.Violations[:min(len(report.Violations), 20)] {
		t.Errorf("%s", v)
	}
}

// look reads the final state of the cluster.
func (c *campaign) look() checker.Final {
	final := checker.Final{Status: map[string]checker.Outcome{}, Has: map[string]int{}, Taken: map[string]int{}, OnHand: map[string]int{}}
	<-time.After(3 * briefHold) // short holds have ended, extended ones too
	final.At = c.recorder.Since(time.Now())
	for id, at := range c.recent {
		if time.Since(at) > campaignRecent {
			continue
		}
		a, err := insist(c.nodes, 0, clitest.Timeout, func(p *process) (apitest.Response, error) {
			return apitest.Call(http.MethodGet, p.HTTP, "/v1/reservations/"+id, "", nil)
		})
		if err != nil {
			c.t.Errorf("read %s: %v", id, err)
		}
		got := checker.ParseAnswer(checker.Read, a.Status, a.Body)
		final.Status[id], final.Has[id] = got.Outcome, got.Has
	}
	agree(c.t, c.nodes)
	skus := []string{plenty}
	for sale := range c.sale.Load() + 1 {
		long, brief := skusOf(sale)
		skus = append(skus, long, brief)
	}
	for _, sku := range skus {
		got := audit(c.t, c.nodes[0].addresses, sku)
		final.Taken[sku], final.OnHand[sku] = int(got.Reserved+got.Committed), int(got.OnHand)
	}
	return final
}

// keep writes the history of a failed campaign, and a drawing of the key of the first
// violation.
func (c *campaign) keep(calls []checker.Call, report checker.Report) {
	name := filepath.Join(historyDir, fmt.Sprintf("history-%d.jsonl", c.seed))
	err := writeTo(name, func(w io.Writer) error { return checker.Write(w, calls) })
	c.t.Logf("the history is in %s (%v); again: %s=%s go test -count=1 -run '^TestKeptHistory$' -v ./tests/e2e", name, err, historyFileEnv, name)
	for _, v := range report.Violations {
		if len(v.Calls) > 0 {
			c.t.Log(drawKey(calls, v.Calls[0].Key))
			return
		}
	}
}

// drawKey draws the calls of one key, and says where.
func drawKey(calls []checker.Call, key string) string {
	var of []checker.Call
	for _, call := range calls {
		if call.Key == key {
			of = append(of, call)
		}
	}
	name := filepath.Join(historyDir, "history-"+key+".html")
	err := writeTo(name, func(w io.Writer) error { return checker.Draw(w, of, campaignRules(calls)) })
	return fmt.Sprintf("key %s is drawn in %s (%v)", key, name, err)
}

func writeTo(name string, write func(io.Writer) error) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// TestKeptHistory checks a kept history again, without the cluster's final state: after a
// change of the checker, or to draw a key.
func TestKeptHistory(t *testing.T) {
	name := os.Getenv(historyFileEnv)
	if name == "" {
		name = "testdata/history.jsonl" // of a short run without faults
	}
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	calls, err := checker.Parse(f)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	report := checker.Check(calls, campaignRules(calls), nil)
	showReport(t, report)
	if report.Calls == 0 || report.Keys == 0 {
		t.Errorf("%s has no calls", name)
	}
	if key := os.Getenv(historyKeyEnv); key != "" {
		t.Log(drawKey(calls, key))
	}
}
