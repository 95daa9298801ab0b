package clustersim

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// atOnce is the longest time that a response may take if it waits for no shard. It allows for a few rounds of reads.
const atOnce = 100 * time.Millisecond

// outageShop has four nodes, two shards and a standalone router. Either shard can lose its quorum without the other.
type outageShop struct {
	*catalogueShop
	buyer string // The buyer's home is shard 0.
}

// skuAt returns a name that is anchored at one of the two shards of an outageShop.
func skuAt(anchor allocator.ShardID, name string) string {
	for allocator.AnchorShard(allocator.SKU(name), 2) != anchor {
		name += "x"
	}
	return name
}

func withOutageShop(t *testing.T, test func(*outageShop)) {
	addHost := func(c *cluster) { c.addInitialHosts(1) }
	withCatalogue(t, 2, 1, 1, func(catalogue *catalogueShop) {
		s := &outageShop{catalogueShop: catalogue}
		s.routers = []*host{{cluster: s.cluster, name: "r1"}}
		s.routers[0].startRouter()
		s.put(skuAt(0, "mug"), `{"on_hand": 1000}`)
		s.put(skuAt(0, "gone"), `{"on_hand": 0}`)
		s.put(skuAt(1, "far"), `{"on_hand": 0}`)
		s.put(skuAt(1, "listed"), `{"on_hand": 0}`)
		s.put(skuAt(0, "paused"), `{"on_hand": 10}`)
		if r, err := s.hosts[0].call(true, http.MethodPost, "/v1/skus/"+skuAt(0, "paused")+"/pause", "", nil); r.status != http.StatusOK {
			s.t.Fatalf("the pause returned %d %s %v, want 200", r.status, r.body, err)
		}
		s.put(skuAt(1, "set"), fmt.Sprintf(`{"components": [{"sku": %q, "quantity": 1}]}`, skuAt(0, "mug")))
		<-time.After(3 * time.Second) // The stock is distributed.
		for i := 0; s.buyer == ""; i++ {
			s.tryBuyer(fmt.Sprint("buyer-", i))
		}
		test(s)
	}, addHost)
}

func (s *outageShop) put(sku, body string) {
	r, err := s.hosts[0].call(true, http.MethodPut, "/v1/skus/"+sku, "", json.RawMessage(body))
	if r.status != http.StatusCreated {
		s.t.Fatalf("creating %s returned %d %s %v, want 201", sku, r.status, r.body, err)
	}
}

// tryBuyer reserves the bundle for a buyer, and chooses that buyer if shard 0 serves the request.
func (s *outageShop) tryBuyer(buyer string) {
	body := map[string]any{"sku": skuAt(1, "set"), "quantity": 1, "buyer_id": buyer}
	r, _ := s.hosts[0].call(false, http.MethodPost, "/v1/reservations", "", body)
	var reservation api.Reservation
	_ = json.Unmarshal(r.body, &reservation)
	id, err := router.IDSaltOf(s.hosts[0].runningNode().Cluster().HashSecretKey()).Parse(reservation.ID)
	if err != nil {
		s.t.Fatalf("the reservation returned %d %s, want an ID", r.status, r.body)
	}
	if id.Shard == 0 {
		s.buyer = buyer
	}
}

// shopRequest is a request to the router of an outageShop. It is a POST if it has a body.
type shopRequest struct{ path, body string }

// order returns a reserve request of the shop's buyer with the given JSON fields.
func (s *outageShop) order(fields string, args ...any) shopRequest {
	return shopRequest{"/v1/reservations", fmt.Sprintf(`{"buyer_id": %q, %s}`, s.buyer, fmt.Sprintf(fields, args...))}
}

func (s *outageShop) orderOf(sku string, units int) shopRequest {
	return s.order(`"sku": %q, "quantity": %d`, sku, units)
}

func viewOf(sku string) shopRequest { return shopRequest{path: "/v1/skus/" + sku + "/availability"} }

// send returns the status of the response, followed by its error code if it has one.
func (s *outageShop) send(r shopRequest, timeout time.Duration) string {
	request := httptest.NewRequestWithContext(s.t.Context(), http.MethodGet, r.path, strings.NewReader(r.body))
	if r.body != "" {
		request.Method = http.MethodPost
		request.Header.Set("Content-Type", "application/json")
	}
	if r.path == "/v1/waitlist" {
		request.Header.Set("Idempotency-Key", fmt.Sprint("join-", crc32.ChecksumIEEE([]byte(r.body))))
	}
	request.Header.Set("X-Timeout-Ms", fmt.Sprint(timeout.Milliseconds()))
	w := httptest.NewRecorder()
	s.routers[0].dataHandler.ServeHTTP(w, request)
	var problem struct{ Code string }
	_ = json.Unmarshal(w.Body.Bytes(), &problem)
	return strings.TrimSpace(fmt.Sprint(w.Code, " ", problem.Code))
}

// expect checks the response to a request with the default timeout, and whether the request waits for a second or more.
func (s *outageShop) expect(r shopRequest, want string, mustWait bool) {
	began := time.Now()
	got := s.send(r, shardrpc.DefaultTimeout)
	if took := time.Since(began); got != want || mustWait && took < time.Second || !mustWait && took > atOnce {
		s.t.Errorf("%v returned %s after %v, want %s (after a wait: %v)", r, got, took, want, mustWait)
	}
}

// browse requests a view and a sold-out SKU ten times per second, and returns the distinct responses.
func (s *outageShop) browse(duration time.Duration) (responses []string) {
	var mu sync.Mutex
	var calls sync.WaitGroup
	for began := time.Now(); time.Since(began) < duration; <-time.After(100 * time.Millisecond) {
		for _, r := range []shopRequest{viewOf(skuAt(0, "mug")), s.orderOf(skuAt(0, "gone"), 1)} {
			calls.Go(func() {
				got := s.send(r, shardrpc.DefaultTimeout)
				mu.Lock()
				defer mu.Unlock()
				responses = append(responses, got)
			})
		}
	}
	calls.Wait()
	slices.Sort(responses)
	return slices.Compact(responses)
}

func (s *outageShop) kill(name string) {
	h := s.hosts[slices.IndexFunc(s.hosts, func(h *host) bool { return h.name == name })]
	if err := h.kill(); err != nil {
		s.t.Fatal(err)
	}
}

// loseShard1 kills two nodes of shard 1, of which only one also hosts shard 0.
func (s *outageShop) loseShard1() {
	hosts := s.hosts[0].runningNode().Cluster().Hosts
	for _, isShared := range []bool{false, true} {
		s.kill(hosts[1][slices.IndexFunc(hosts[1], func(name string) bool { return slices.Contains(hosts[0], name) == isShared })])
	}
}

func (s *outageShop) restartKilledNodes() {
	for _, h := range s.hosts {
		h.reconnect()
	}
	s.mustOpenAll(s.t)
}

func TestOnlyNewDemandAndViewsFailAtOnceWhenShardIsDown(t *testing.T) {
	const noUnits, noShard = "503 stock-unreachable", "503 shard-unavailable"
	withOutageShop(t, func(s *outageShop) {
		mug, gone := skuAt(0, "mug"), skuAt(0, "gone")
		s.expect(s.orderOf(skuAt(1, "listed"), 1), "409 insufficient-stock", false) // Shard 0 gets the SKU's bucket.
		s.loseShard1()
		s.browse(15 * time.Second)
		var calls sync.WaitGroup
		for r, want := range map[shopRequest]string{
			s.orderOf(mug, 1):                "201",
			s.orderOf(mug, 900):              noUnits,
			s.orderOf(gone, 1):               noUnits,
			s.orderOf(skuAt(1, "far"), 1):    noUnits,
			s.orderOf(skuAt(1, "set"), 1):    noUnits,
			s.orderOf(skuAt(1, "absent"), 1): noUnits,
			s.orderOf(skuAt(0, "absent"), 1): "404 sku-not-found",

			s.order(`"lines": [{"sku": %q, "quantity": 1}, {"sku": %q, "quantity": 1}]`, mug, gone): noUnits,
			s.order(`"lines": [{"sku": %q, "quantity": 900, "at_least": 1}]`, mug):                  noUnits,
			s.order(`"lines": [{"any_of": [%q, %q], "quantity": 1}]`, gone, mug):                    noUnits,
			s.order(`"lines": [{"any_of": [%q, %q], "quantity": 1}]`, skuAt(0, "paused"), mug):      "201",
			s.order(`"lines": [{"any_of": [%q, %q], "quantity": 1}]`, skuAt(0, "paused"), gone):     noUnits,
			{"/v1/waitlist", s.orderOf(skuAt(1, "far"), 1).body}:                                    noUnits,
			{"/v1/waitlist", s.orderOf(skuAt(1, "listed"), 1).body}:                                 "201",

			viewOf(mug):                                              noShard,
			{path: viewOf(mug).path + "?buyer_id=b"}:                 noShard,
			{path: "/v1/skus/" + mug + "/admission"}:                 noShard,
			{path: "/v1/availability"}:                               noShard,
			{"/v1/availability", fmt.Sprintf(`{"skus": [%q]}`, mug)}: noShard,
			{"/v1/tokens", fmt.Sprintf(`{"sku": %q}`, mug)}:          noShard,
		} {
			calls.Go(func() { s.expect(r, want, false) })
		}
		calls.Wait()
		s.expect(s.order(`"sku": %q, "quantity": 1, "wait_ms": 100`, gone), noUnits, true)
		s.expect(shopRequest{path: viewOf(mug).path + "?consistency=strong"}, noShard, true)

		for r, want := range map[shopRequest]string{s.orderOf(mug, 900): "201", viewOf(mug): "200"} {
			calls.Go(func() {
				if got := s.send(r, 30*time.Second); got != want {
					s.t.Errorf("%v with a long timeout returned %s, want %s after the outage", r, got, want)
				}
			})
		}
		<-time.After(5 * time.Second)
		s.restartKilledNodes()
		calls.Wait()
		s.expect(s.orderOf(gone, 1), "409 insufficient-stock", false)
		s.expect(viewOf(mug), "200", false)
	})
}

func TestNewDemandAndViewsWaitForFailoverOfOtherShard(t *testing.T) {
	withOutageShop(t, func(s *outageShop) {
		leader, _, _ := s.routers[0].router.Dispatcher.Directory().Leader(1)
		s.kill(string(leader))
		if got, want := s.browse(5*time.Second), []string{"200", "409 insufficient-stock"}; !slices.Equal(got, want) {
			s.t.Errorf("the responses during the failover were %q, want %q", got, want)
		}
		s.restartKilledNodes()
	})
}
