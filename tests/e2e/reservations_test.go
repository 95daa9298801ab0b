package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// These tests cover features that span several shards, most of them while a leader is killed.

// createSKU creates a SKU through a node.
func createSKU(t *testing.T, at *proctest.Process, sku string, policy map[string]any) {
	t.Helper()
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, at.Ops, "/v1/skus/"+sku, "", policy)
}

// callAnyNode sends a request to the nodes in turn until it has a final response, which must have the status want.
func callAnyNode(t *testing.T, nodes []*proctest.Process, want int, method, path, key string, body any) apitest.Response {
	t.Helper()
	resp, err := sendWithRetries(nodes, 0, clitest.Timeout, func(n *proctest.Process) (apitest.Response, error) {
		if strings.HasPrefix(path, "/v1/skus/") {
			return apitest.Call(method, n.Ops, path, key, body)
		}
		return apitest.Call(method, n.HTTP, path, key, body)
	})
	if err != nil || resp.Status != want {
		t.Fatalf("%s %s: error %v, status %d, want status %d: %s", method, path, err, resp.Status, want, resp.Body)
	}
	return resp
}

// reserveLines reserves a cart. It returns the reservation, or the problem if the request is rejected.
func reserveLines(t *testing.T, at *proctest.Process, key, buyer string, lines ...api.Line) (r api.Reservation, p api.Problem) {
	t.Helper()
	resp, err := apitest.CallWith(apitest.PatientClient, http.MethodPost, at.HTTP, "/v1/reservations", key, api.ReserveRequest{Lines: lines, BuyerID: buyer})
	if err != nil {
		t.Fatal(err)
	}
	if resp.Status == http.StatusCreated {
		resp.Decode(t, &r)
	} else {
		resp.Decode(t, &p)
	}
	return r, p
}

// TestRejectionAfterSaleEnds reserves all units of a SKU and lets its sale end. Later requests must be rejected
// with sale-not-open. They must not report insufficient stock or wait for units.
func TestRejectionAfterSaleEnds(t *testing.T) {
	t.Parallel()
	nodes := proctest.StartCluster(t)
	createSKU(t, nodes[0], "ending", map[string]any{"on_hand": 1})
	held := apitest.ReserveOne(t, nodes[0].HTTP, "ending", "ending")
	apitest.MustCall(t, http.StatusOK, http.MethodPatch, nodes[0].Ops, "/v1/skus/ending", "", map[string]any{"sale_ends_at": time.Now().Add(500 * time.Millisecond)})
	await.Eventually(t, "the sale ends", func() error {
		var a api.Availability
		if err := getJSON(nodes[0].HTTP, "/v1/skus/ending/availability", &a); err != nil {
			return err
		}
		if a.Status != api.SaleEnded {
			return errors.New(string(a.Status))
		}
		return nil
	})
	nodes[leaderIndex(t, nodes, shardOfID(held.ID))].Kill(t)
	for i := range 24 { // The keys are spread over all shards.
		var p api.Problem
		body := map[string]any{"sku": "ending", "quantity": 1, "wait_ms": i % 2 * 3000}
		callAnyNode(t, nodes, http.StatusConflict, http.MethodPost, "/v1/reservations", fmt.Sprintf("ending-%d", i), body).Decode(t, &p)
		if p.Code != "sale-not-open" {
			t.Errorf("request %d was rejected with %+v, want sale-not-open", i, p)
		}
	}
}

// TestRejectionDetails checks that a rejected cart lists every SKU with insufficient stock, and that a reused
// idempotency key names the fields that differ.
func TestRejectionDetails(t *testing.T) {
	t.Parallel()
	nodes := proctest.StartCluster(t)
	lines := []api.Line{{SKU: "lack-a", Quantity: 2}, {SKU: "lack-b", Quantity: 1}, {SKU: "lack-c", Quantity: 5}, {SKU: "lack-d", Quantity: 3}}
	for i, l := range lines {
		createSKU(t, nodes[0], l.SKU, map[string]any{"on_hand": []int{1, 100, 4, 0}[i]})
	}
	want := []api.Shortage{{SKU: "lack-a", Requested: 2, Available: 1}, {SKU: "lack-c", Requested: 5, Available: 4}, {SKU: "lack-d", Requested: 3}}
	for i, key := range []string{"lack-1", "lack-2", "", ""} { // A router may reject keyless requests without a shard.
		if _, p := reserveLines(t, nodes[i%3], key, "", lines...); p.Code != "insufficient-stock" || !slices.Equal(p.Shortages, want) {
			t.Errorf("request %d was rejected with %+v, want insufficient-stock with three shortages", i, p)
		}
	}
	first := api.Line{SKU: "lack-b", Quantity: 1}
	reserveLines(t, nodes[0], "lack-key", "ann", first)
	second := first
	second.Quantity = 2
	if _, p := reserveLines(t, nodes[1], "lack-key", "ann", second); p.Code != "idempotency-key-reused" || len(p.Errors) != 1 || *p.Errors[0].Pointer != "/lines" {
		t.Errorf("reusing the key with another quantity returned %+v, want idempotency-key-reused for /lines", p)
	}
}

// TestCartChanges raises a reservation from two units to the limit of three, whichever shard has the last unit. A
// rejected change must leave the reservation as it was. The leader of the home shard is killed meanwhile.
func TestCartChanges(t *testing.T) {
	t.Parallel()
	nodes := proctest.StartCluster(t)
	createSKU(t, nodes[0], "tee", map[string]any{"on_hand": 12, "max_per_buyer": 3})
	createSKU(t, nodes[0], "cap", map[string]any{"on_hand": 3})
	held, _ := reserveLines(t, nodes[0], "order-1", "ann", api.Line{SKU: "tee", Quantity: 2})
	for i := range 9 { // This leaves one unit, in any shard.
		reserveLines(t, nodes[i%3], fmt.Sprintf("others-%d", i), fmt.Sprintf("buyer-%d", i), api.Line{SKU: "tee", Quantity: 1})
	}
	change := func(first int, id, key string, body any) (r api.Reservation, p api.Problem) {
		t.Helper()
		a, err := sendWithRetries(nodes, first, clitest.Timeout, func(n *proctest.Process) (apitest.Response, error) {
			return apitest.Call(http.MethodPost, n.HTTP, "/v1/reservations/"+id+"/change", key, body)
		})
		if err != nil {
			t.Fatal(err)
		}
		if a.Status == http.StatusOK {
			a.Decode(t, &r)
		} else {
			a.Decode(t, &p)
		}
		return r, p
	}
	three := map[string]any{"lines": []api.Line{{SKU: "cap", Quantity: 1}, {SKU: "tee", Quantity: 3}}}
	killed := leaderIndex(t, nodes, shardOfID(held.ID))
	nodes[killed].Kill(t)
	r, p := change(killed, held.ID, "change-1", three)
	if want := three["lines"]; r.ID != held.ID || r.Revision != 2 || !slices.Equal(r.Lines, want.([]api.Line)) {
		t.Fatalf("the change to three units returned %+v and %+v, want revision 2 with the new lines", r, p)
	}
	if again, _ := change(killed+1, held.ID, "change-1", three); again.Revision != 2 {
		t.Errorf("the retry of the change returned %+v, want revision 2", again)
	}
	proctest.StartAll(t, nodes)
	four := map[string]any{"lines": []api.Line{{SKU: "tee", Quantity: 4}}}
	if _, p := change(0, held.ID, "change-2", four); p.Code != "buyer-limit-exceeded" {
		t.Errorf("a change above the limit returned %+v, want buyer-limit-exceeded", p)
	}
	other, _ := reserveLines(t, nodes[0], "order-2", "", api.Line{SKU: "cap", Quantity: 1})
	if _, p := change(0, other.ID, "change-3", map[string]any{"lines": []api.Line{{SKU: "cap", Quantity: 3}}}); p.Code != "insufficient-stock" ||
		*p.Requested != 2 || *p.Available != 1 {
		t.Errorf("a change above the stock returned %+v, want insufficient-stock with 2 requested and 1 available", p)
	}
	if r, p := change(0, other.ID, "login", map[string]any{"buyer_id": "bob"}); r.BuyerID != "bob" || r.Lines[0].Quantity != 1 {
		t.Errorf("setting the buyer returned %+v and %+v, want bob with one unit", r, p)
	}
	var now api.Reservation
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, nodes[1].HTTP, "/v1/reservations", "order-2",
		api.ReserveRequest{Lines: []api.Line{{SKU: "cap", Quantity: 1}}}).Decode(t, &now)
	if now.ID != other.ID || now.BuyerID != "bob" || now.StatusNow != "reserved" {
		t.Errorf("the retry of the reserve request returned %+v, want the same reservation, reserved for bob", now)
	}
	for sku, reserved := range map[string]int64{"tee": 12, "cap": 2} {
		if got := reconcileStock(t, nodes[0].Addresses, sku); got.Reserved != reserved {
			t.Errorf("%s has the stock %+v, want %d reserved units", sku, got.Sums, reserved)
		}
	}
}

// TestBundles reserves a bundle through all nodes until one component runs out, while a leader is killed. Each
// request must reserve all components or none, and a retry must reserve no further units.
func TestBundles(t *testing.T) {
	t.Parallel()
	const lamps, bulbs, tried = 10, 40, 14
	nodes := proctest.StartCluster(t)
	createSKU(t, nodes[0], "bundle-lamp", map[string]any{"on_hand": lamps})
	createSKU(t, nodes[0], "bundle-bulb", map[string]any{"on_hand": bulbs})
	createSKU(t, nodes[0], "bundle", map[string]any{"components": []api.Component{{SKU: "bundle-lamp", Quantity: 1}, {SKU: "bundle-bulb", Quantity: 3}}})
	reserve := func(first, i int) (r api.Reservation, code string) {
		t.Helper()
		a, err := sendWithRetries(nodes, first, clitest.Timeout, func(n *proctest.Process) (apitest.Response, error) {
			return apitest.Call(http.MethodPost, n.HTTP, "/v1/reservations", fmt.Sprintf("bundle-%d", i), api.ReserveRequest{SKU: "bundle", Quantity: 1})
		})
		if err != nil {
			t.Fatal(err)
		}
		if a.Status != http.StatusCreated {
			var p api.Problem
			a.Decode(t, &p)
			return r, p.Code
		}
		a.Decode(t, &r)
		return r, ""
	}
	parts := []api.Line{{SKU: "bundle-bulb", Quantity: 3}, {SKU: "bundle-lamp", Quantity: 1}}
	var sold []string
	for i := range tried {
		r, code := reserve(i, i)
		if i < lamps && !slices.Equal(r.Lines, parts) || i >= lamps && code != "insufficient-stock" {
			t.Fatalf("request %d returned %+v and the code %q, want all components while stock lasts, and then insufficient-stock", i, r, code)
		}
		if i < lamps {
			sold = append(sold, r.ID)
		}
		if i == lamps/2 {
			nodes[leaderIndex(t, nodes, shardOfID(r.ID))].Kill(t)
		}
	}
	proctest.StartAll(t, nodes)
	for i, id := range sold {
		if again, code := reserve(i+1, i); again.ID != id || !slices.Equal(again.Lines, parts) {
			t.Errorf("the retry of request %d returned %+v and the code %q, want the original reservation", i, again, code)
		}
	}
	apitest.MustCall(t, http.StatusOK, http.MethodPost, nodes[1].HTTP, "/v1/reservations/"+sold[0]+"/cancel", "", nil)
	var a api.Availability
	apitest.MustCall(t, http.StatusOK, http.MethodGet, nodes[2].HTTP, "/v1/skus/bundle/availability?consistency=strong", "", nil).Decode(t, &a)
	if a.Available != 1 {
		t.Errorf("after a cancellation, the availability is %+v, want one bundle", a)
	}
	for sku, reserved := range map[string]int64{"bundle-lamp": lamps - 1, "bundle-bulb": 3 * (lamps - 1), "bundle": 0} {
		if got := reconcileStock(t, nodes[0].Addresses, sku); got.Reserved != reserved {
			t.Errorf("%s has the stock %+v, want %d reserved units", sku, got.Sums, reserved)
		}
	}
}

// TestBuyerLimitSetDuringSale checks that a per-buyer limit counts the units that were reserved or sold before it
// was set.
func TestBuyerLimitSetDuringSale(t *testing.T) {
	t.Parallel()
	nodes := proctest.StartCluster(t)
	createSKU(t, nodes[0], "drop", map[string]any{"on_hand": 200})
	held, _ := reserveLines(t, nodes[0], "drop-1", "reseller", api.Line{SKU: "drop", Quantity: 50})
	sold, _ := reserveLines(t, nodes[1], "drop-2", "regular", api.Line{SKU: "drop", Quantity: 1})
	apitest.MustCall(t, http.StatusOK, http.MethodPost, nodes[1].HTTP, "/v1/reservations/"+sold.ID+"/confirm", "", nil)
	nodes[leaderIndex(t, nodes, shardOfID(held.ID))].Kill(t)
	await.Eventually(t, "the limit is in effect", func() error {
		var sku api.SKU
		callAnyNode(t, nodes, http.StatusOK, http.MethodPatch, "/v1/skus/drop", "", map[string]any{"max_per_buyer": 2}).Decode(t, &sku)
		if sku.EffectiveAt == 0 {
			return fmt.Errorf("%+v", sku.Effect)
		}
		return nil
	})
	for _, row := range []struct {
		buyer   string
		counted int64
		status  int // of a request for two more units
		says    string
	}{
		{"reseller", 50, http.StatusConflict, "buyer-limit-exceeded"}, {"regular", 1, http.StatusConflict, "buyer-limit-exceeded"},
		{"new", 0, http.StatusCreated, "reserved"},
	} {
		var b api.Buyer
		callAnyNode(t, nodes, http.StatusOK, http.MethodGet, "/v1/skus/drop/buyers/"+row.buyer, "", nil).Decode(t, &b)
		more := api.ReserveRequest{SKU: "drop", Quantity: 2, BuyerID: row.buyer}
		a := callAnyNode(t, nodes, row.status, http.MethodPost, "/v1/reservations", "drop-more-"+row.buyer, &more)
		if b.Counted != row.counted || !strings.Contains(string(a.Body), row.says) {
			t.Errorf("%s has %d counted units and got %s, want %d units and %s", row.buyer, b.Counted, a.Body, row.counted, row.says)
		}
	}
}

// TestShipmentsAndCounts checks that shipments reduce the on-hand level but not the available units. An inventory
// count from before the shipments is then reported late, and twice.
func TestShipmentsAndCounts(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	nodes := proctest.StartCluster(t)
	createSKU(t, nodes[0], "crate", map[string]any{"on_hand": 60})
	var sold []string
	for i := range 12 { // The buyers are spread over all shards.
		r, _ := reserveLines(t, nodes[i%3], fmt.Sprintf("crate-%d", i), fmt.Sprintf("buyer-%d", i), api.Line{SKU: "crate", Quantity: 2})
		apitest.MustCall(t, http.StatusOK, http.MethodPost, nodes[i%3].HTTP, "/v1/reservations/"+r.ID+"/confirm", "", nil)
		sold = append(sold, r.ID)
	}
	parcel := map[string]any{"lines": []api.Line{{SKU: "crate", Quantity: 1}}}
	expectStock := func(onHand, available int64) {
		t.Helper()
		await.Eventually(t, "the SKU has the expected stock", func() error {
			var s api.SKU
			callAnyNode(t, nodes, http.StatusOK, http.MethodGet, "/v1/skus/crate?consistency=strong", "", nil).Decode(t, &s)
			if s.OnHand != onHand || s.Available != available || s.Committed != onHand-available {
				return fmt.Errorf("%+v", s)
			}
			return nil
		})
	}
	killed := 0
	for i, id := range sold {
		if i == len(sold)/2 {
			killed = leaderIndex(t, nodes, shardOfID(id))
			nodes[killed].Kill(t)
		}
		for range 2 {
			callAnyNode(t, nodes, http.StatusOK, http.MethodPost, "/v1/reservations/"+id+"/ship", "parcel-"+id, parcel)
		}
	}
	expectStock(48, 36)
	for range 2 { // The count found two units missing before the first shipment.
		callAnyNode(t, nodes, http.StatusOK, http.MethodPost, "/v1/skus/crate/count", "night", map[string]any{"counted": 58, "booked": 60})
	}
	expectStock(46, 34)
	reconcileStock(t, nodes[(killed+1)%len(nodes)].Addresses, "crate")
}

// TestWaitlistSurvivesFailover puts buyers from all shards on one waitlist, and kills the leader of the anchor
// shard. Incoming units must go to the first entries.
func TestWaitlistSurvivesFailover(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	nodes := proctest.StartCluster(t)
	createSKU(t, nodes[0], "vinyl", map[string]any{"on_hand": 0})
	var waiting []string
	join := func(i int) (r api.Reservation) {
		t.Helper()
		body := api.WaitlistRequest{SKU: "vinyl", Quantity: 1, BuyerID: fmt.Sprintf("fan-%d", i)}
		callAnyNode(t, nodes, http.StatusCreated, http.MethodPost, "/v1/waitlist", fmt.Sprintf("vinyl-%d", i), &body).Decode(t, &r)
		return r
	}
	for i := range 10 {
		waiting = append(waiting, join(i).ID)
	}
	nodes[leaderIndex(t, nodes, int(allocator.AnchorShard("vinyl", proctest.ActiveShardCount)))].Kill(t)
	if again := join(3); again.ID != waiting[3] || again.Status != api.StatusWaiting {
		t.Errorf("the retry returned %+v, want the same waiting entry", again)
	}
	expectOffers := func(first int) {
		t.Helper()
		await.Eventually(t, fmt.Sprint(first, " entries have an offer"), func() error {
			for i, id := range waiting {
				var r api.Reservation
				callAnyNode(t, nodes, http.StatusOK, http.MethodGet, "/v1/reservations/"+id, "", nil).Decode(t, &r)
				if (r.Status == api.StatusReserved) != (i < first) {
					return fmt.Errorf("position %d: %+v", i+1, r)
				}
			}
			return nil
		})
	}
	for range 2 {
		callAnyNode(t, nodes, http.StatusOK, http.MethodPost, "/v1/skus/vinyl/restock", "vinyl", map[string]int{"quantity": 4})
	}
	expectOffers(4)
	callAnyNode(t, nodes, http.StatusOK, http.MethodPost, "/v1/reservations/"+waiting[0]+"/cancel", "", nil)
	waiting = waiting[1:]
	expectOffers(4)
}

// leaderIndex returns the index of the node that leads a shard, or -1 if the shard has no leader.
func leaderIndex(t *testing.T, nodes []*proctest.Process, shard int) int {
	t.Helper()
	var view api.Cluster
	apitest.MustCall(t, http.StatusOK, http.MethodGet, nodes[0].Ops, "/v1/cluster", "", nil).Decode(t, &view)
	return slices.IndexFunc(nodes, func(n *proctest.Process) bool {
		return view.Shards[shard].Leader != nil && *view.Shards[shard].Leader == n.ID
	})
}
