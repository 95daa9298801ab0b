package e2e

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/checker"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	campaignClients = 8
	maxOrderPause   = 80 * time.Millisecond

	// maxVerifiedAge is shorter than the retention period, so reservations of this age can still be read.
	maxVerifiedAge = 10 * time.Minute
	briefTTL       = 2 * time.Second

	// maxLogTimeLead is how far log time may be ahead of this machine's clock.
	maxLogTimeLead = 200 * time.Millisecond
	// maxLogTimeLag is how far log time may be behind, which is the time for which all nodes were down.
	maxLogTimeLag = time.Minute
	// maxRejectionStaleness is the maximum age of the stock levels on which a rejection is based.
	maxRejectionStaleness = 50 * time.Millisecond
	// These timeouts limit the search for a valid order of the calls. A long campaign has hundreds of SKUs.
	linearizationTimeoutPerSKU = 20 * time.Second
	linearizationTimeoutTotal  = 2 * time.Minute

	minCallsForContention = 200 // If the last third has fewer executed calls, buyers may not compete for units.

	// historyDir receives the operation history of a failed campaign.
	historyDir     = "../../bin"
	historyFileEnv = "HISTORY_FILE" // names a saved history for TestSavedHistory
	historyKeyEnv  = "HISTORY_KEY"  // names an idempotency key whose calls are drawn
)

// Each sale of a campaign has two SKUs of its own, one with a long TTL and one with a short TTL. They are nearly or
// entirely sold out when the next sale begins. One more SKU, plentifulSKU, never runs out.
const (
	saleDuration   = 30 * time.Second
	saleStock      = 20
	plentifulSKU   = "plenty"
	plentifulStock = 10_000_000
)

// campaignStock returns the initial stock of a SKU.
func campaignStock(sku string) int {
	if sku == plentifulSKU {
		return plentifulStock
	}
	return saleStock
}

// campaign runs buyers against a cluster, through a series of sales. The buyers send each attempt to a different
// node, send some requests to two nodes at once, and retry while the outcome is unknown. At the end, verify checks
// that a correct inventory could have given the recorded responses.
type campaign struct {
	t              *testing.T
	seed           uint64
	buyerCount     int
	nodes          []*proctest.Process
	targets        []*proctest.Process // receive the requests of the buyers
	recorder       *checker.Recorder
	onResponse     func(status int) // is called for each response, unless it is nil
	completedCalls atomic.Int64     // calls that have finished, including their retries
	stopping       atomic.Bool
	stopped        chan struct{} // closed by stop
	closeStopped   sync.Once
	clients        sync.WaitGroup
	currentSale    atomic.Int64

	// requestGate is read-locked during each request. A test write-locks it to pause the clients.
	requestGate sync.RWMutex

	mu             sync.Mutex
	lastResponseAt map[string]time.Time // by reservation ID
}

// newCampaign creates the SKUs. Its cleanup function stops the clients before the nodes stop.
func newCampaign(t *testing.T, seed uint64, nodes []*proctest.Process) *campaign {
	t.Helper()
	c := &campaign{
		t:              t,
		seed:           seed,
		buyerCount:     campaignClients,
		nodes:          nodes,
		targets:        nodes,
		recorder:       checker.NewRecorder(),
		lastResponseAt: map[string]time.Time{},
		stopped:        make(chan struct{}),
	}
	t.Cleanup(c.stop)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/"+plentifulSKU, "",
		map[string]any{"on_hand": plentifulStock, "default_ttl_seconds": 86_400})
	c.openSale(0)
	return c
}

// saleSKUs returns the names of the two SKUs of a sale.
func saleSKUs(sale int64) (long, brief string) {
	return fmt.Sprintf("long-%d", sale), fmt.Sprintf("brief-%d", sale)
}

// openSale creates the SKUs of a sale, and makes it the current sale.
func (c *campaign) openSale(sale int64) {
	long, brief := saleSKUs(sale)
	for sku, ttl := range map[string]int{long: 86_400, brief: int(briefTTL.Seconds())} {
		body := map[string]any{"on_hand": saleStock, "default_ttl_seconds": ttl, "max_ttl_seconds": 86_400}
		resp, err := sendWithRetries(c.nodes, int(sale), 2*clitest.Timeout, func(p *proctest.Process) (apitest.Response, error) {
			return apitest.CallWith(apitest.ImpatientClient, http.MethodPut, p.Ops, "/v1/skus/"+sku, "", body)
		})
		// The SKU already exists if an attempt with an unknown outcome was applied.
		if err != nil || resp.Status >= http.StatusBadRequest && !strings.Contains(string(resp.Body), "sku-exists") {
			c.t.Errorf("creating %s returned %d %s (error %v), want success", sku, resp.Status, resp.Body, err)
		}
		// An inventory count requires an earlier shipment report.
		resp, err = sendWithRetries(c.nodes, int(sale), 2*clitest.Timeout, func(p *proctest.Process) (apitest.Response, error) {
			return apitest.CallWith(apitest.ImpatientClient, http.MethodPost, p.Ops, "/v1/skus/"+sku+"/ship", "", map[string]any{"sold_before": "1999-12-31T00:00:00Z"})
		})
		if err != nil || resp.Status != http.StatusOK {
			c.t.Errorf("the shipment report for %s returned %d %s (error %v), want 200", sku, resp.Status, resp.Body, err)
		}
	}
	c.currentSale.Store(sale)
}

// runSales opens a new sale every saleDuration, until the campaign stops.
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
				time.Sleep(time.Duration(b.rand.Int64N(int64(maxOrderPause))))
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

// campaignBuyer is one client of a campaign.
type campaignBuyer struct {
	campaign *campaign
	number   int
	rand     *rand.Rand
}

// placeOrder reserves units, and then confirms or cancels most reservations. It extends, ships or returns some.
// Most units become available again, so that clients compete until the end of the sale.
func (b *campaignBuyer) placeOrder(key string) {
	long, brief := saleSKUs(b.campaign.currentSale.Load())
	sku := []string{long, plentifulSKU, brief}[b.rand.IntN(3)]
	call := checker.Call{Client: b.number, Kind: checker.Reserve, Key: key, SKU: sku, Units: 1 + b.rand.IntN(3)}
	body := map[string]any{"sku": sku, "quantity": call.Units}
	got := b.reserve(call, body)
	if got.Outcome != checker.Reserved {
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
		wait *= 2 // The next call can come after the original expiry.
		b.extend(call, wait)
	}
	time.Sleep(time.Duration(b.rand.Int64N(int64(wait) + 1)))
	if action == "" {
		return
	}
	done := b.sendAction(call, action, nil, false)
	if action != checker.Confirm || done.Outcome != checker.Sold {
		return
	}
	var from api.ReturnFrom
	if b.rand.IntN(2) == 0 {
		b.sendAction(call, checker.Ship, nil, b.rand.IntN(4) == 0)
		from = api.FromShipped
	}
	if b.rand.IntN(3) == 0 {
		b.returnUnits(call, from)
	}
}

// reserve sends a reserve request, sometimes to two nodes at once.
func (b *campaignBuyer) reserve(call checker.Call, body any) checker.Response {
	first, twice := b.rand.IntN(len(b.campaign.targets)), b.rand.IntN(10) == 0
	var again sync.WaitGroup
	if twice {
		again.Go(func() { b.campaign.sendWithRetries(first+1, call, "/v1/reservations", body) })
	}
	got := b.campaign.sendWithRetries(first, call, "/v1/reservations", body)
	again.Wait()
	return got
}

// sendWithRetries sends a request to each target in turn until it has a final response. It records each attempt in
// the operation history.
func (c *campaign) sendWithRetries(first int, call checker.Call, path string, body any) (got checker.Response) {
	c.requestGate.RLock()
	defer c.requestGate.RUnlock()
	_, err := sendWithRetries(c.targets, first, 2*clitest.Timeout, func(p *proctest.Process) (apitest.Response, error) {
		call.Server = p.ID
		attempt := c.recorder.Begin(call)
		addr, key := p.HTTP, call.OperationKey
		switch call.Kind {
		case checker.Reserve:
			key = call.Key
		case checker.Restock, checker.Adjust, checker.Count:
			addr, key = p.Ops, call.Key
		}
		resp, err := c.send(addr, path, key, body)
		got = checker.ParseResponse(call.Kind, resp.Status, resp.Body)
		attempt.End(got)
		if c.onResponse != nil && err == nil {
			c.onResponse(resp.Status)
		}
		return resp, err
	})
	switch {
	case got.Code == codeBelowReserved && err == nil: // This rejection is valid.
	case err != nil || got.Outcome == checker.RejectedOther || got.Outcome == checker.Unknown || got.Outcome == checker.InvalidResponse:
		c.t.Errorf("client %d: %s of %s had the unexpected outcome %s %s (error %v)", call.Client, call.Kind, call.Key, got.Outcome, got.Code, err)
	case got.ID != "":
		c.mu.Lock()
		c.lastResponseAt[got.ID] = time.Now()
		c.mu.Unlock()
	}
	c.completedCalls.Add(1)
	return got
}

// send sends one request. Without a response, the status is 0. If the connection failed, so that nothing was sent,
// the status is 503.
func (c *campaign) send(addr, path, key string, body any) (apitest.Response, error) {
	req, err := apitest.NewRequest(http.MethodPost, addr, path, key, body)
	if err != nil {
		return apitest.Response{}, err
	}
	// The transport resends a request with a key if its connection breaks, so a refusal can follow an attempt that was applied.
	var wasConnected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { wasConnected.Store(true) }}
	resp, err := apitest.Send(apitest.ImpatientClient, req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
	if err == nil {
		return resp, nil
	}
	time.Sleep(maxOrderPause / 4)
	if !wasConnected.Load() {
		return apitest.Response{Status: http.StatusServiceUnavailable}, err
	}
	return apitest.Response{}, err
}

// TestCampaignDoubtsARequestToAKilledNode checks the outcome of a request whose node dies before it responds.
func TestCampaignDoubtsARequestToAKilledNode(t *testing.T) {
	var node *httptest.Server
	node = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/last" {
			_ = node.Listener.Close()
			panic(http.ErrAbortHandler)
		}
	}))
	defer node.Close()
	for _, want := range []struct {
		path   string
		status int
	}{{"/first", http.StatusOK}, {"/last", 0}, {"/later", http.StatusServiceUnavailable}} {
		if resp, err := new(campaign).send(node.Listener.Addr().String(), want.path, "key", "body"); resp.Status != want.status {
			t.Errorf("%s got the status %d and %v, want %d", want.path, resp.Status, err, want.status)
		}
	}
}

// campaignRules returns the initial stock and the tolerances for checking an operation history.
func campaignRules(calls []checker.Call) checker.Rules {
	r := checker.Rules{
		InitialStock: map[string]int{plentifulSKU: plentifulStock}, MaxClockAhead: maxLogTimeLead, MaxClockBehind: maxLogTimeLag, MaxRejectionStaleness: maxRejectionStaleness,
		AllowLateConfirm: true,
	}
	for _, c := range calls {
		r.InitialStock[c.SKU] = campaignStock(c.SKU)
	}
	r.LinearizationTimeout = min(linearizationTimeoutPerSKU, linearizationTimeoutTotal/time.Duration(len(r.InitialStock)))
	return r
}

// verify checks the recorded responses against the final state of the cluster. The argument lists the times at
// which faults ended. A call must have succeeded after each of them.
func (c *campaign) verify(healed []time.Time) {
	final := c.readFinalState()
	calls := c.recorder.Calls()
	report := checker.Check(calls, campaignRules(calls), &final)
	failOnViolations(c.t, report)
	since := make([]time.Duration, len(healed))
	for i, at := range healed {
		since[i] = c.recorder.SinceStart(at)
	}
	for _, at := range checker.FindStalls(calls, since, clitest.Timeout) {
		c.t.Errorf("no call succeeded within %v of the end of the fault at %v", clitest.Timeout, at)
	}
	c.checkContention(calls)
	c.checkCallCoverage(report)
	if c.t.Failed() {
		c.saveHistory(calls, report)
	}
}

// checkContention fails the test unless the last third of the campaign has reservations, rejections and
// cancellations. A sale that sells nothing, or serves every buyer, tests little.
func (c *campaign) checkContention(calls []checker.Call) {
	late := map[checker.Outcome]int{}
	// The last third is measured in time, because a starting node rejects hundreds of calls per second.
	from := calls[len(calls)-1].Begin * 2 / 3
	for _, call := range calls {
		if call.Begin > from && call.SKU != plentifulSKU {
			late[call.Outcome]++
		}
	}
	c.t.Logf("outcomes in the last third, without the plentiful SKU: %v", late)
	executed := 0
	for outcome, count := range late {
		if outcome != checker.NotExecuted && outcome != checker.Unknown {
			executed += count
		}
	}
	if executed < minCallsForContention {
		c.t.Logf("skipping the contention check: faults or a busy machine left only %d executed calls", executed)
		return
	}
	if late[checker.Reserved] == 0 || late[checker.InsufficientStock] == 0 || late[checker.Canceled] == 0 {
		c.t.Error("the last third lacks reservations, rejections or cancellations, want clients to compete until the end")
	}
}

// failOnViolations logs a report, and fails the test if the report has violations.
func failOnViolations(t *testing.T, report checker.Report) {
	t.Helper()
	t.Log(report)
	for _, v := range report.Violations[:min(len(report.Violations), 20)] {
		t.Errorf("consistency violation: %s", v)
	}
}

// readFinalState reads the recent reservations and all stock levels, and checks that the replicas agree.
func (c *campaign) readFinalState() checker.FinalState {
	final := checker.FinalState{StatusByReservationID: map[string]checker.Outcome{}, ReservationUnits: map[string]int{}, ReservedOrCommitted: map[string]int{}, OnHand: map[string]int{}}
	time.Sleep(3 * briefTTL) // Short reservations expire, including the extended ones.
	final.At = c.recorder.SinceStart(time.Now())
	for id, at := range c.lastResponseAt {
		if time.Since(at) > maxVerifiedAge {
			continue
		}
		resp, err := sendWithRetries(c.nodes, 0, clitest.Timeout, func(p *proctest.Process) (apitest.Response, error) {
			return apitest.Call(http.MethodGet, p.HTTP, "/v1/reservations/"+id, "", nil)
		})
		if err != nil {
			c.t.Errorf("reading the reservation %s failed: %v", id, err)
		}
		got := checker.ParseResponse(checker.Read, resp.Status, resp.Body)
		final.StatusByReservationID[id], final.ReservationUnits[id] = got.Outcome, got.ReservationUnits
	}
	checkReplicasAgree(c.t, c.nodes)
	skus := []string{plentifulSKU}
	for sale := range c.currentSale.Load() + 1 {
		long, brief := saleSKUs(sale)
		skus = append(skus, long, brief)
	}
	for _, sku := range skus {
		got := reconcileStock(c.t, c.nodes[0].Addresses, sku)
		final.ReservedOrCommitted[sku], final.OnHand[sku] = int(got.Reserved+got.Committed), int(got.OnHand)
	}
	return final
}

// saveHistory writes the operation history of a failed campaign to a file, and draws the calls of the key in the
// first violation.
func (c *campaign) saveHistory(calls []checker.Call, report checker.Report) {
	name := filepath.Join(historyDir, fmt.Sprintf("history-%d.jsonl", c.seed))
	err := writeFile(name, func(w io.Writer) error { return checker.Write(w, calls) })
	c.t.Logf("saved the history in %s (error %v); to check it again: %s=%s go test -count=1 -run '^TestSavedHistory$' -v ./tests/e2e", name, err, historyFileEnv, name)
	for _, v := range report.Violations {
		if len(v.Calls) > 0 {
			c.t.Log(drawKeyHistory(calls, v.Calls[0].Key))
			return
		}
	}
}

// drawKeyHistory draws the calls of one idempotency key in an HTML file, and returns a message that names the file.
func drawKeyHistory(calls []checker.Call, key string) string {
	var keyCalls []checker.Call
	for _, call := range calls {
		if call.Key == key {
			keyCalls = append(keyCalls, call)
		}
	}
	name := filepath.Join(historyDir, "history-"+key+".html")
	err := writeFile(name, func(w io.Writer) error { return checker.WriteVisualization(w, keyCalls, campaignRules(calls)) })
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

// TestSavedHistory checks a saved operation history again, without the final state of the cluster. Use it after a
// change to the checker, or to draw the calls of a key.
func TestSavedHistory(t *testing.T) {
	name := os.Getenv(historyFileEnv)
	if name == "" {
		name = "testdata/history.jsonl" // a short run without faults
	}
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	calls, err := checker.Parse(f)
	if err != nil {
		t.Fatalf("parsing %s failed: %v", name, err)
	}
	report := checker.Check(calls, campaignRules(calls), nil)
	failOnViolations(t, report)
	if report.Calls == 0 || report.ReservationKeys == 0 {
		t.Errorf("%s has no calls", name)
	}
	if key := os.Getenv(historyKeyEnv); key != "" {
		t.Log(drawKeyHistory(calls, key))
	}
}
