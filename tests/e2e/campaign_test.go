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
	maxOrderPause   = 80 * time.Millisecond

	// maxVerifiedAge is younger than the retention: such reservations are still known.
	maxVerifiedAge = 10 * time.Minute
	briefTTL       = 2 * time.Second

	// Limits of clock differences: how far log time may be ahead of this machine's clock,
	// and how old the data behind a refusal may be.
	maxLogTimeLead             = 200 * time.Millisecond
	maxLogTimeLag              = time.Minute // how far log time may be behind: the time that all nodes were down
	maxRejectionStaleness      = 50 * time.Millisecond
	linearizationTimeoutPerSKU = 20 * time.Second // limit for finding one order of all calls of a SKU
	linearizationTimeoutTotal  = 2 * time.Minute  // and of all SKUs: long campaigns have hundreds

	minCallsForContention = 1000 // too few for buyers to compete

	// historyDir gets the history of a failed campaign.
	historyDir     = "../../bin"
	historyFileEnv = "HISTORY_FILE" // one to check again
	historyKeyEnv  = "HISTORY_KEY"  // an idempotency key in it to draw
)

// Each sale of a campaign has two SKUs of its own, one with long holds and one with short
// ones. They are plentiful at first, run short, and are nearly or entirely sold out when
// the next sale begins. One more SKU never runs short.
const (
	saleDuration   = 30 * time.Second
	saleStock      = 20
	plentifulSKU   = "plenty"
	plentifulStock = 10_000_000
)

// campaignStock is how many units of a SKU there are.
func campaignStock(sku string) int {
	if sku == plentifulSKU {
		return plentifulStock
	}
	return saleStock
}

// campaign runs clients that buy. They send each attempt to another node, some requests to
// two nodes at once, and retry while the outcome is unknown. In the end the recorded
// answers are checked against one correct stock.
type campaign struct {
	t                 *testing.T
	seed              uint64
	buyerCount        int
	nodes             []*process
	targets           []*process // that clients ask: the nodes, and routers if there are some
	recorder          *checker.Recorder
	onResponse        func(status int) // is told of each answer; may be nil
	supportsShipments bool
	completedCalls    atomic.Int64 // final answers
	stopping          atomic.Bool
	stopped           chan struct{} // closed when it is over
	closeStopped      sync.Once
	clients           sync.WaitGroup
	currentSale       atomic.Int64 // the present one

	// requestGate is read-locked during each request. A test locks it to hold the clients back.
	requestGate sync.RWMutex

	mu             sync.Mutex
	lastResponseAt map[string]time.Time // reservations by when a client last had an answer about them
}

// newCampaign creates the SKUs. Its cleanup stops the clients before the nodes. ships is false if one of these has
// a version that does not know shipments and counts.
func newCampaign(t *testing.T, seed uint64, nodes []*process, supportsShipments bool) *campaign {
	t.Helper()
	c := &campaign{t: t, seed: seed, buyerCount: campaignClients, nodes: nodes, targets: nodes, recorder: checker.NewRecorder(), lastResponseAt: map[string]time.Time{}, stopped: make(chan struct{}), supportsShipments: supportsShipments}
	t.Cleanup(c.stop)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/"+plentifulSKU, "", map[string]any{"on_hand": plentifulStock, "default_ttl_seconds": 86_400})
	c.openSale(0)
	return c
}

// saleSKUs are those of a sale.
func saleSKUs(sale int64) (long, brief string) {
	return fmt.Sprintf("long-%d", sale), fmt.Sprintf("brief-%d", sale)
}

// openSale begins a sale.
func (c *campaign) openSale(sale int64) {
	long, brief := saleSKUs(sale)
	for sku, ttl := range map[string]int{long: 86_400, brief: int(briefTTL.Seconds())} {
		body := map[string]any{"on_hand": saleStock, "default_ttl_seconds": ttl, "max_ttl_seconds": 86_400}
		resp, err := sendWithRetries(c.nodes, int(sale), 2*clitest.Timeout, func(p *process) (apitest.Response, error) {
			return apitest.Call(http.MethodPut, p.Ops, "/v1/skus/"+sku, "", body)
		})
		// It exists if an earlier attempt with unknown outcome was applied.
		if err != nil || resp.Status >= http.StatusBadRequest && !strings.Contains(string(resp.Body), "sku-exists") {
			c.t.Errorf("make %s: %d %s %v", sku, resp.Status, resp.Body, err)
		}
		if !c.supportsShipments {
			continue
		}
		// Without this the SKU can't be counted.
		resp, err = sendWithRetries(c.nodes, int(sale), 2*clitest.Timeout, func(p *process) (apitest.Response, error) {
			return apitest.Call(http.MethodPost, p.Ops, "/v1/skus/"+sku+"/ship", "", map[string]any{"sold_before": "1999-12-31T00:00:00Z"})
		})
		if err != nil || resp.Status != http.StatusOK {
			c.t.Errorf("ship %s: %d %s %v", sku, resp.Status, resp.Body, err)
		}
	}
	c.currentSale.Store(sale)
}

// runSales begins one sale after the other.
func (c *campaign) runSales() {
	next := time.NewTicker(saleDuration)
	defer next.Stop()
	for {
		select {
		case <-next.C:
			c.openSale(c.currentSale.Load() + 1)
		case <-c.stopped:
			return
		}
	}
}

// start starts the clients.
func (c *campaign) start() {
	c.clients.Go(c.runSales)
	c.clients.Go(c.runStockChanges)
	for i := range c.buyerCount {
		c.clients.Go(func() {
			b := &campaignBuyer{campaign: c, number: i, rand: rand.New(rand.NewPCG(c.seed, uint64(i)+1))}
			for n := 0; !c.stopping.Load() && !c.t.Failed(); n++ {
				<-time.After(time.Duration(b.rand.Int64N(int64(maxOrderPause))))
				b.placeOrder(fmt.Sprintf("campaign-%d-%d", i, n))
			}
		})
	}
}

// stop stops the clients and waits for them.
func (c *campaign) stop() {
	c.stopping.Store(true)
	c.closeStopped.Do(func() { close(c.stopped) })
	c.clients.Wait()
}

// campaignBuyer is one client.
type campaignBuyer struct {
	campaign *campaign
	number   int
	rand     *rand.Rand
}

// placeOrder reserves, then confirms or cancels most reservations; some are extended or returned.
// Most units come back, so that clients compete until the end of the sale.
func (b *campaignBuyer) placeOrder(key string) {
	long, brief := saleSKUs(b.campaign.currentSale.Load())
	sku := []string{long, plentifulSKU, brief}[b.rand.IntN(3)]
	call := checker.Call{Client: b.number, Kind: checker.Reserve, Key: key, SKU: sku, Units: 1 + b.rand.IntN(3)}
	body := map[string]any{"sku": sku, "quantity": call.Units}
	got := b.reserve(call, body)
	if got.Outcome != checker.Held {
		return
	}
	action := [...]checker.Kind{checker.Confirm, checker.Cancel, ""}[b.rand.IntN(3)]
	if sku != plentifulSKU && action == checker.Confirm && b.rand.IntN(20) > 2 || sku == long && action == "" {
		action = checker.Cancel
	}
	call.ID = got.ID
	wait := time.Duration(0)
	if sku == brief {
		wait = briefTTL
	}
	if b.rand.IntN(8) == 0 {
		wait *= 2 // to see it after it has expired
		b.extend(call, wait)
	}
	<-time.After(time.Duration(b.rand.Int64N(int64(wait) + 1)))
	if action == "" {
		return
	}
	done := b.sendAction(call, action, nil, false)
	if action != checker.Confirm || done.Outcome != checker.Sold {
		return
	}
	if b.campaign.supportsShipments && b.rand.IntN(2) == 0 {
		b.sendAction(call, checker.Ship, nil, b.rand.IntN(4) == 0)
	}
	if b.rand.IntN(3) == 0 {
		b.returnUnits(call)
	}
}

// reserve sends a reservation, sometimes to two nodes at once.
func (b *campaignBuyer) reserve(call checker.Call, body any) checker.Answer {
	first, twice := b.rand.IntN(len(b.campaign.targets)), b.rand.IntN(10) == 0
	var again sync.WaitGroup
	if twice {
		again.Go(func() { b.campaign.sendWithRetries(first+1, call, "/v1/reservations", body) })
	}
	got := b.campaign.sendWithRetries(first, call, "/v1/reservations", body)
	again.Wait()
	return got
}

// sendWithRetries sends a request to one node after the other until it has a final answer. Each
// attempt is a call in the history.
func (c *campaign) sendWithRetries(first int, call checker.Call, path string, body any) (got checker.Answer) {
	c.requestGate.RLock()
	defer c.requestGate.RUnlock()
	_, err := sendWithRetries(c.targets, first, 2*clitest.Timeout, func(p *process) (apitest.Response, error) {
		call.Server = p.id
		attempt := c.recorder.Begin(call)
		addr, key := p.HTTP, call.Op
		switch call.Kind {
		case checker.Reserve:
			key = call.Key
		case checker.Restock, checker.Adjust, checker.Count:
			addr, key = p.Ops, call.Key
		}
		resp, err := c.send(addr, path, key, body)
		got = checker.ParseAnswer(call.Kind, resp.Status, resp.Body)
		attempt.End(got)
		if c.onResponse != nil && err == nil {
			c.onResponse(resp.Status)
		}
		return resp, err
	})
	switch {
	case got.Code == codeBelowReserved && err == nil: // a valid refusal
	case err != nil || got.Outcome == checker.Refused || got.Outcome == checker.Unknown || got.Outcome == checker.Odd:
		c.t.Errorf("client %d, %s of %s: %s %s %v", call.Client, call.Kind, call.Key, got.Outcome, got.Code, err)
	case got.ID != "":
		c.mu.Lock()
		c.lastResponseAt[got.ID] = time.Now()
		c.mu.Unlock()
	}
	c.completedCalls.Add(1)
	return got
}

// send sends one request. Without an answer the status is 0, or 503 if no connection was
// made and so nothing was sent.
func (c *campaign) send(addr, path, key string, body any) (apitest.Response, error) {
	resp, err := apitest.Call(http.MethodPost, addr, path, key, body)
	if err == nil {
		return resp, nil
	}
	<-time.After(maxOrderPause / 4)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return apitest.Response{Status: http.StatusServiceUnavailable}, err
	}
	return apitest.Response{}, err
}

// campaignRules are the limits that a history is checked with.
func campaignRules(calls []checker.Call) checker.Rules {
	r := checker.Rules{
		Stock: map[string]int{plentifulSKU: plentifulStock}, Slack: maxLogTimeLead, Late: maxLogTimeLag, Stale: maxRejectionStaleness,
		Retake: true,
	}
	for _, c := range calls {
		r.Stock[c.SKU] = campaignStock(c.SKU)
	}
	r.Patience = min(linearizationTimeoutPerSKU, linearizationTimeoutTotal/time.Duration(len(r.Stock)))
	return r
}

// verify checks the recorded answers against the final state of the cluster. healed has the
// end of each fault.
func (c *campaign) verify(healed []time.Time) {
	final := c.readFinalState()
	calls := c.recorder.Calls()
	report := checker.Check(calls, campaignRules(calls), &final)
	failOnViolations(c.t, report)
	since := make([]time.Duration, len(healed))
	for i, at := range healed {
		since[i] = c.recorder.Since(at)
	}
	for _, at := range checker.Progress(calls, since, progressTimeout) {
		c.t.Errorf("nothing succeeded within %v after %v, when a fault had gone", progressTimeout, at)
	}
	c.checkContention(calls)
	c.checkCallCoverage(report)
	if c.t.Failed() {
		c.saveHistory(calls, report)
	}
}

// checkContention fails a campaign without competition: sales that sold nothing, or served
// everybody, test little.
func (c *campaign) checkContention(calls []checker.Call) {
	late := map[checker.Outcome]int{}
	from := calls[len(calls)-1].Begin * 2 / 3 // by time: a node that starts refuses hundreds of calls a second
	for _, call := range calls {
		if call.Begin > from && call.SKU != plentifulSKU {
			late[call.Outcome]++
		}
	}
	c.t.Logf("in the last third, without the SKU of which there is plenty: %v", late)
	if len(calls) < minCallsForContention {
		c.t.Logf("only %d calls: this machine does much else", len(calls))
		return
	}
	if late[checker.Held] == 0 || late[checker.Short] == 0 || late[checker.Canceled] == 0 {
		c.t.Error("there was nothing to compete for until the end")
	}
}

// failOnViolations fails the test if there are violations.
func failOnViolations(t *testing.T, report checker.Report) {
	t.Helper()
	t.Log(report)
	for _, v := range report.Violations[:min(len(report.Violations), 20)] {
		t.Errorf("%s", v)
	}
}

// readFinalState reads the final state of the cluster.
func (c *campaign) readFinalState() checker.Final {
	final := checker.Final{Status: map[string]checker.Outcome{}, Has: map[string]int{}, Taken: map[string]int{}, OnHand: map[string]int{}}
	<-time.After(3 * briefTTL) // short holds have ended, extended ones too
	final.At = c.recorder.Since(time.Now())
	for id, at := range c.lastResponseAt {
		if time.Since(at) > maxVerifiedAge {
			continue
		}
		resp, err := sendWithRetries(c.nodes, 0, clitest.Timeout, func(p *process) (apitest.Response, error) {
			return apitest.Call(http.MethodGet, p.HTTP, "/v1/reservations/"+id, "", nil)
		})
		if err != nil {
			c.t.Errorf("read %s: %v", id, err)
		}
		got := checker.ParseAnswer(checker.Read, resp.Status, resp.Body)
		final.Status[id], final.Has[id] = got.Outcome, got.Has
	}
	checkReplicasAgree(c.t, c.nodes)
	skus := []string{plentifulSKU}
	for sale := range c.currentSale.Load() + 1 {
		long, brief := saleSKUs(sale)
		skus = append(skus, long, brief)
	}
	for _, sku := range skus {
		got := reconcileStock(c.t, c.nodes[0].addresses, sku)
		final.Taken[sku], final.OnHand[sku] = int(got.Reserved+got.Committed), int(got.OnHand)
	}
	return final
}

// saveHistory writes the history of a failed campaign, and a drawing of the key of the first
// violation.
func (c *campaign) saveHistory(calls []checker.Call, report checker.Report) {
	name := filepath.Join(historyDir, fmt.Sprintf("history-%d.jsonl", c.seed))
	err := writeFile(name, func(w io.Writer) error { return checker.Write(w, calls) })
	c.t.Logf("the history is in %s (%v); again: %s=%s go test -count=1 -run '^TestKeptHistory$' -v ./tests/e2e", name, err, historyFileEnv, name)
	for _, v := range report.Violations {
		if len(v.Calls) > 0 {
			c.t.Log(drawKeyHistory(calls, v.Calls[0].Key))
			return
		}
	}
}

// drawKeyHistory draws the calls of one key, and says where.
func drawKeyHistory(calls []checker.Call, key string) string {
	var keyCalls []checker.Call
	for _, call := range calls {
		if call.Key == key {
			keyCalls = append(keyCalls, call)
		}
	}
	name := filepath.Join(historyDir, "history-"+key+".html")
	err := writeFile(name, func(w io.Writer) error { return checker.Draw(w, keyCalls, campaignRules(calls)) })
	return fmt.Sprintf("key %s is drawn in %s (%v)", key, name, err)
}

func writeFile(name string, write func(io.Writer) error) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// TestSavedHistory checks a kept history again, without the cluster's final state: after a
// change of the checker, or to draw a key.
func TestSavedHistory(t *testing.T) {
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
	failOnViolations(t, report)
	if report.Calls == 0 || report.Keys == 0 {
		t.Errorf("%s has no calls", name)
	}
	if key := os.Getenv(historyKeyEnv); key != "" {
		t.Log(drawKeyHistory(calls, key))
	}
}
