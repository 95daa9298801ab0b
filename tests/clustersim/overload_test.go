package clustersim

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm"
	"stockade/router/api"
	"stockade/shard"
)

const (
	// slowLogSync is the duration of each fsync, in which a shard commits one log entry. A confirmation can need five
	// fsyncs if barriers alternate with the entries, and those must fit into its timeout of two seconds.
	slowLogSync = 250 * time.Millisecond

	// A crowd sends overloadFactor times the requests that fit into the log. Without shedding, its backlog would
	// outlast the timeout.
	overloadFactor = 3
	crowdDuration  = 5 * slowLogSync
	crowdInterval  = 10 * time.Millisecond

	// One buyer confirms, and one shopper reserves a quiet SKU, in each checkoutInterval.
	checkoutInterval = 25 * time.Millisecond
	checkouts        = int(crowdDuration / checkoutInterval)

	crowdBatchItems = 100
	largeCartLines  = 64
)

// The catalog starts with the SKUs of a large cart, of which the first is the crowd's SKU. The quiet SKUs follow.
const (
	hotSKU        = 0
	firstQuietSKU = largeCartLines
	quietSKUs     = 4
	soldOutSKU    = "sold-out"
	overloadStock = 1_000_000
)

// crowdRequest is one request to the data port.
type crowdRequest struct {
	method, path, key string
	body              any
}

// crowdKind is a kind of request that a crowd can send.
type crowdKind struct {
	name    string
	request func(buyer string) crowdRequest
	perSync int // The requests that the crowd sends during one fsync.
	// isOnlyAtLeader sends the crowd to the leader's node. Other crowds also use one follower.
	isOnlyAtLeader bool
	// fillsNodes marks a crowd that reaches its nodes' limit on requests in progress, before the leader has measured its
	// throughput. That limit applies to all SKUs, so the quiet SKUs then sell through the node without a crowd.
	fillsNodes bool
	// isBelowCapacity marks a crowd that only CPU time could limit. CPU time is free in virtual time.
	isBelowCapacity bool
}

func crowdKinds() []crowdKind {
	var cart []string
	for i := range largeCartLines {
		cart = append(cart, catalogueSKU(i))
	}
	hot := cart[hotSKU]
	commands := overloadFactor * raftfsm.DefaultLimits().MaxBatchCommands
	// An entry holds allocator.MaxLines lines of large carts. Their crowd is twice as large, because they may wait longer.
	const largeCarts = 2 * overloadFactor * allocator.MaxLines / largeCartLines
	strongRead := readAvailability("?consistency=strong")
	const waitMS, reads = 1500, 2000
	return []crowdKind{
		{name: "reservations", request: reserveUnits(0, hot), perSync: commands},
		{name: "batches", request: reserveBatch, perSync: commands / crowdBatchItems},
		{name: "carts", request: reserveUnits(0, cart[:3]...), perSync: commands, fillsNodes: true},
		{name: "large carts", request: reserveUnits(0, cart...), perSync: largeCarts},
		{name: "waits", request: reserveUnits(waitMS, hot), perSync: commands},
		{name: "waits after the sellout", request: reserveUnits(waitMS, soldOutSKU), perSync: commands},
		{name: "waitlist entries", request: joinWaitlist, perSync: commands},
		{name: "strong reads at the leader", request: strongRead, perSync: commands, isOnlyAtLeader: true},

		{name: "strong reads", request: strongRead, perSync: reads, isBelowCapacity: true},
		{name: "reads", request: readAvailability(""), perSync: reads, isBelowCapacity: true},
		{name: "tokens", request: requestToken, perSync: reads, isBelowCapacity: true},
		{name: "reservations after the sellout", request: reserveUnits(0, soldOutSKU), perSync: reads, isBelowCapacity: true},
	}
}

// reserveUnits requests one unit of each SKU.
func reserveUnits(waitMS int64, skus ...string) func(buyer string) crowdRequest {
	var lines []api.Line
	for _, sku := range skus {
		lines = append(lines, api.Line{SKU: sku, Quantity: 1})
	}
	return func(buyer string) crowdRequest {
		body := api.ReserveRequest{Lines: lines, BuyerID: buyer, WaitMS: waitMS}
		return crowdRequest{method: http.MethodPost, path: "/v1/reservations", key: buyer, body: body}
	}
}

func reserveBatch(buyer string) crowdRequest {
	items := make([]api.ReserveBatchItem, crowdBatchItems)
	for i := range items {
		items[i].IdempotencyKey = fmt.Sprintf("%s-%d", buyer, i)
		items[i].ReserveRequest = api.ReserveRequest{SKU: catalogueSKU(hotSKU), Quantity: 1, BuyerID: buyer}
	}
	return crowdRequest{method: http.MethodPost, path: "/v1/reservations/batch", body: api.ReserveBatchRequest{Reservations: items}}
}

func joinWaitlist(buyer string) crowdRequest {
	body := api.WaitlistRequest{SKU: soldOutSKU, Quantity: 1, BuyerID: buyer}
	return crowdRequest{method: http.MethodPost, path: "/v1/waitlist", key: buyer, body: body}
}

func readAvailability(query string) func(buyer string) crowdRequest {
	path := "/v1/skus/" + catalogueSKU(hotSKU) + "/availability" + query
	return func(string) crowdRequest { return crowdRequest{method: http.MethodGet, path: path} }
}

func requestToken(buyer string) crowdRequest {
	body := api.PurchaseTokenRequest{SKU: catalogueSKU(hotSKU), BuyerID: buyer}
	return crowdRequest{method: http.MethodPost, path: "/v1/tokens", body: body}
}

// TestCrowdsOnSlowLog overloads a slow log with each kind of request, under the default limits. Confirmations on every
// node, and the reservations of other SKUs, must succeed at their first attempt.
func TestCrowdsOnSlowLog(t *testing.T) {
	suite.Require(t, suite.Full)
	useDefaults := func(c *cluster) {
		c.baseConfig.InUse = 1
		c.baseConfig.Storage = shard.DefaultConfig().Storage
	}
	for _, kind := range crowdKinds() {
		t.Run(kind.name, func(t *testing.T) {
			withCatalogue(t, defaultShards, firstQuietSKU+quietSKUs, overloadStock, func(shop *catalogueShop) {
				shop.sellDuringCrowd(kind)
			}, useDefaults)
		})
	}
}

// sellDuringCrowd slows the disks, confirms and reserves while a crowd arrives, and checks all outcomes.
func (s *catalogueShop) sellDuringCrowd(kind crowdKind) {
	s.mustCreate(true, http.MethodPut, "/v1/skus/"+soldOutSKU, map[string]any{"on_hand": 0})
	reservationIDs := make([]string, checkouts)
	for i := range reservationIDs {
		request := api.ReserveRequest{SKU: catalogueSKU(hotSKU), Quantity: 1}
		var reservation api.Reservation
		if err := json.Unmarshal(s.mustCreate(false, http.MethodPost, "/v1/reservations", request), &reservation); err != nil {
			s.t.Fatal(err)
		}
		reservationIDs[i] = reservation.ID
	}
	hosts := s.hostsFromLeader()
	crowdHosts, quietHosts := hosts[:2], hosts
	if kind.isOnlyAtLeader {
		crowdHosts = hosts[:1]
	}
	if kind.fillsNodes {
		quietHosts = hosts[2:]
	}
	setSyncTime(slowLogSync, hosts...)

	var crowd, confirmations outcomeCounts
	var quietSales [quietSKUs]outcomeCounts
	var calls sync.WaitGroup
	calls.Go(func() { sendCrowd(kind, crowdHosts, &crowd) })
	for i, id := range reservationIDs {
		h, quietHost, quiet := hosts[i%len(hosts)], quietHosts[i%len(quietHosts)], i%quietSKUs
		calls.Go(func() { confirmations.add(h.call(false, http.MethodPost, "/v1/reservations/"+id+"/confirm", "", nil)) })
		calls.Go(func() {
			key := fmt.Sprintf("quiet-shopper-%06d", i)
			request := api.ReserveRequest{SKU: catalogueSKU(firstQuietSKU + quiet), Quantity: 1}
			quietSales[quiet].add(quietHost.call(false, http.MethodPost, "/v1/reservations", key, request))
		})
		<-time.After(checkoutInterval)
	}
	calls.Wait()

	s.t.Logf("the crowd's outcomes are %v", &crowd)
	s.checkCrowd(kind, &crowd)
	if confirmations.share(outcomeSuccess) < 1 {
		s.t.Errorf("the outcomes of the confirmations are %v, want only successes", &confirmations)
	}
	// The leader assigns SKUs to its queues by a random hash, so one quiet SKU may share the queue of the crowd.
	var disturbed []*outcomeCounts
	for i := range quietSales {
		if quietSales[i].share(outcomeSuccess) < 1 {
			disturbed = append(disturbed, &quietSales[i])
		}
	}
	if len(disturbed) > 1 {
		s.t.Errorf("the reservations of %d quiet SKUs had the outcomes %v, want only successes", len(disturbed), disturbed)
	}
}

// hostsFromLeader returns all hosts, starting with the leader of the active shard.
func (s *catalogueShop) hostsFromLeader() []*host {
	leader := s.hosts[0].runningNode().Cluster().Hosts[0][0]
	i := slices.IndexFunc(s.hosts, func(h *host) bool { return h.name == leader })
	return slices.Concat(s.hosts[i:], s.hosts[:i])
}

// mustCreate sends a request that must return 201, and returns the body of the response.
func (s *catalogueShop) mustCreate(admin bool, method, path string, body any) []byte {
	s.t.Helper()
	response, err := s.hosts[0].call(admin, method, path, "", body)
	if err != nil || response.status != http.StatusCreated {
		s.t.Fatalf("%s %s returned %d %s (error %v), want 201", method, path, response.status, response.body, err)
	}
	return response.body
}

// sendCrowd sends requests at a fixed rate, regardless of the responses. It returns when all requests have ended.
func sendCrowd(kind crowdKind, hosts []*host, outcomes *outcomeCounts) {
	var calls sync.WaitGroup
	sent := 0
	for elapsed := crowdInterval; elapsed <= crowdDuration; elapsed += crowdInterval {
		due := int(float64(kind.perSync) * elapsed.Seconds() / slowLogSync.Seconds())
		for ; sent < due; sent++ {
			h, buyer := hosts[sent%len(hosts)], fmt.Sprintf("crowd-buyer-%08d", sent)
			request := kind.request(buyer)
			calls.Go(func() { outcomes.add(h.call(false, request.method, request.path, request.key, request.body)) })
		}
		<-time.After(crowdInterval)
	}
	calls.Wait()
}

// checkCrowd checks that the crowd was as far above the capacity as intended, and that the cluster did not collapse.
func (s *catalogueShop) checkCrowd(kind crowdKind, crowd *outcomeCounts) {
	least, most := 0.1, 2.0/overloadFactor
	if kind.isBelowCapacity {
		least, most = 1, 1
	}
	if served := crowd.share(outcomeSuccess, "insufficient-stock", "waitlist-full"); served < least || served > most {
		s.t.Errorf("the cluster served %.0f%% of the crowd, want %.0f%% to %.0f%%", 100*served, 100*least, 100*most)
	}
}

const outcomeSuccess = "success"

// outcomeCounts counts calls by their outcome, which is outcomeSuccess or an error code. Each item of a batch is a call.
// It is safe for concurrent use.
type outcomeCounts struct {
	mu     sync.Mutex
	counts map[string]int
	total  int
}

func (c *outcomeCounts) add(response httpResponse, err error) {
	var body struct {
		Code    string
		Results []struct{ Problem struct{ Code string } }
	}
	if err == nil {
		err = json.Unmarshal(response.body, &body)
	}
	switch {
	case err != nil:
		c.count(err.Error())
	case body.Results == nil:
		c.count(body.Code)
	}
	for _, item := range body.Results {
		c.count(item.Problem.Code)
	}
}

func (c *outcomeCounts) count(code string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts == nil {
		c.counts = map[string]int{}
	}
	c.counts[cmp.Or(code, outcomeSuccess)]++
	c.total++
}

// share returns the fraction of the calls that had one of the outcomes.
func (c *outcomeCounts) share(outcomes ...string) float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	calls := 0
	for _, outcome := range outcomes {
		calls += c.counts[outcome]
	}
	return float64(calls) / float64(max(c.total, 1))
}

func (c *outcomeCounts) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return fmt.Sprint(c.counts)
}
