package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/raftfsm/events"
	"stockade/raftfsm/format"
	"stockade/router/api"
)

// newUpgradedHarness is a harness whose cluster uses the newest format.
func newUpgradedHarness(t *testing.T) *harness {
	h := newHarness(t)
	h.upgrade()
	return h
}

// upgrade has the cluster use the newest format.
func (h *harness) upgrade() {
	h.members.cluster.Format = format.Newest
	h.shards.Mu.Lock()
	defer h.shards.Mu.Unlock()
	for shard := range allocator.ShardID(shardCount) {
		h.shards.Must(shard, (&allocator.KeepReceipts{For: allocator.MaxReturnsFor}).AppendTo(nil))
		h.shards.Must(shard, (&allocator.RaiseRules{To: allocator.NewestRules}).AppendTo(nil))
	}
}

// purgeReservations lets the retention pass, so that the records of a buyer's reservations so far are dropped.
func (h *harness) purgeReservations(buyer string, headers ...string) {
	h.t.Helper()
	one := fmt.Sprintf(`{"sku":"demo","quantity":1,"buyer_id":%q,"ttl_seconds":1}`, buyer)
	page := strings.Repeat(one+",", 255) + one // of records, at the buyer's home
	h.do("POST", "/v1/reservations/batch", `{"reservations":[`+page+`]}`, headers...).wantStatus(http.StatusOK)
	for range 2 {
		h.shards.Pass(20 * 60 * 1000)
		h.do("POST", "/v1/reservations", one, headers...).wantStatus(http.StatusCreated)
	}
}

// sellUnits sells units of a SKU to a buyer, and gives the path of the reservation.
func (h *harness) sellUnits(sku string, units int, buyer string) string {
	h.t.Helper()
	at := "/v1/reservations/" + h.do("POST", "/v1/reservations", fmt.Sprintf(`{"sku":%q,"quantity":%d,"buyer_id":%q}`, sku, units, buyer)).wantReservation(http.StatusCreated).ID
	h.do("POST", at+"/confirm", "").wantReservation(http.StatusOK)
	return at
}

// stockLevels reads what there is of a SKU, which must add up.
func (h *harness) stockLevels(sku string) (s api.Sums) {
	h.t.Helper()
	var audit api.Audit
	h.do("GET", "/v1/skus/"+sku+"/audit", "").wantStatus(http.StatusOK).decode(&audit)
	if !audit.Balanced {
		h.t.Errorf("%s: %v", sku, audit.Problems)
	}
	return audit.Sums
}

// TestShipping sells at several shards: what is shipped is no longer on hand, and takes nothing from what is for
// sale. The anchor hears of it, so that the list has the same number.
func TestShipping(t *testing.T) {
	h := newUpgradedHarness(t)
	var orders []string
	for i := range 6 {
		orders = append(orders, h.sellUnits("demo", 3, fmt.Sprint("b-", i)))
	}
	one := `{"lines":[{"sku":"demo","quantity":1}]}`
	if p := h.do("POST", orders[0]+"/ship", one).wantProblem(http.StatusBadRequest, "invalid-request"); len(p.Errors) != 1 || p.Errors[0].Header != headerIdempotencyKey {
		t.Errorf("a part without a key: %+v", p.Errors)
	}
	for range 2 {
		r := h.do("POST", orders[0]+"/ship", one, "Idempotency-Key: parcel-1").wantReservation(http.StatusOK)
		if want := []api.Line{{SKU: "demo", Quantity: 1}}; !slices.Equal(r.Shipped, want) || r.Lines[0].Quantity != 3 {
			t.Errorf("one of three was shipped: %+v", r)
		}
	}
	for _, at := range orders {
		for range 2 {
			if r := h.do("POST", at+"/ship", "").wantReservation(http.StatusOK); r.Shipped[0].Quantity != 3 {
				t.Errorf("all was shipped: %+v", r)
			}
		}
	}
	if s := h.stockLevels("demo"); s.OnHand != 1000-18 || s.Available != 1000-18 || s.Committed != 0 {
		t.Errorf("18 were shipped: %+v", s)
	}
	var page api.SKUPage
	h.do("GET", "/v1/skus?prefix=demo", "").wantStatus(http.StatusOK).decode(&page)
	if n := page.Data[0].OnHand; n != 1000-18 {
		t.Errorf("the list has %d on hand", n)
	}
	h.do("POST", orders[0]+"/ship", one, "Idempotency-Key: parcel-2").wantProblem(http.StatusBadRequest, "lines-exceed-reservation")
}

// TestReturnFromPartlyShippedOrder: of three sold and two shipped, one returned is a cancellation or a parcel.
func TestReturnFromPartlyShippedOrder(t *testing.T) {
	h := newUpgradedHarness(t)
	at := h.sellUnits("mug", 3, "ann")
	h.do("POST", at+"/ship", `{"lines":[{"sku":"mug","quantity":2}]}`, "Idempotency-Key: p").wantReservation(http.StatusOK)
	one := func(more string) string { return `{"lines":[{"sku":"mug","quantity":1}]` + more + `}` }
	p := h.do("POST", at+"/return", one(""), "Idempotency-Key: a").wantProblem(http.StatusBadRequest, "from-required")
	if got := errorLocations(t, trimFinalPeriods(p.Errors)); len(got) != 1 || got[0] != "/from" {
		t.Errorf("faults at %q", got)
	}
	h.do("POST", at+"/return", one(`,"from":"shipped","disposition":"write_off"`), "Idempotency-Key: b").wantReservation(http.StatusOK)
	if s := h.stockLevels("mug"); s.OnHand != 8 || s.Available != 7 || s.Committed != 1 {
		t.Errorf("a broken one came back: %+v", s)
	}
	h.do("POST", at+"/return", one(`,"from":"unshipped"`), "Idempotency-Key: c").wantReservation(http.StatusOK)
	if s := h.stockLevels("mug"); s.OnHand != 8 || s.Available != 8 {
		t.Errorf("one was canceled: %+v", s)
	}
	r := h.do("POST", at+"/return", one(""), "Idempotency-Key: d").wantReservation(http.StatusOK)
	if s := h.stockLevels("mug"); s.OnHand != 9 || s.Available != 9 || r.Returned[0].Quantity != 3 || r.Lines[0].Quantity != 0 {
		t.Errorf("one came back: %+v of %+v", s, r)
	}
}

// TestSalesOutsideShorterReturnWindow counts the sales that a shorter time for returns would forget, with a record and with only a receipt.
func TestSalesOutsideShorterReturnWindow(t *testing.T) {
	h := newUpgradedHarness(t)
	h.sellUnits("mug", 2, "ann")
	h.shards.Pass(20 * 60 * 1000)
	h.sellUnits("mug", 1, "bob")
	for before, want := range map[allocator.Millis]int{fakeNow - 1000: 0, fakeNow + 2000: 1, h.shards.Now + 1: 2} {
		sales := 0
		for _, s := range h.shards.States {
			sales += s.Freeze().Outlived(before)
		}
		if sales != want {
			t.Errorf("%d sales before %d, want %d", sales, before, want)
		}
	}
}

// TestShipSoldBefore is for shops that don't tell of each parcel, long after the sale.
func TestShipSoldBefore(t *testing.T) {
	h := newUpgradedHarness(t)
	at := h.sellUnits("mug", 2, "ann")
	h.sellUnits("mug", 1, "bob")
	h.shards.Pass(1000)
	h.sellUnits("mug", 1, "cleo")
	body := fmt.Sprintf(`{"sold_before":%q}`, api.Time(fakeNow+1000))
	for range 2 {
		var sku api.SKU
		h.do("POST", "/v1/skus/mug/ship", body).wantStatus(http.StatusOK).decode(&sku)
		if sku.OnHand != 7 || sku.Committed != 1 {
			t.Errorf("three have left: %+v", sku.Sums)
		}
	}
	h.do("POST", "/v1/skus/none/ship", body).wantProblem(http.StatusNotFound, "sku-not-found")
	h.do("POST", at+"/return", `{"from":"unshipped","lines":[{"sku":"mug","quantity":1}]}`).wantProblem(http.StatusBadRequest, "lines-exceed-reservation")
	h.do("POST", at+"/return", "").wantReservation(http.StatusOK)
	if s := h.stockLevels("mug"); s.OnHand != 9 || s.Available != 8 {
		t.Errorf("two came back: %+v", s)
	}
}

// TestNewOperationsRequireUpgrade: while some nodes may be of an earlier version, what they don't know waits.
func TestNewOperationsRequireUpgrade(t *testing.T) {
	h := newHarness(t)
	at := h.sellUnits("mug", 1, "ann")
	h.do("POST", at+"/ship", "").wantProblem(http.StatusServiceUnavailable, "not-ready")
	h.do("POST", "/v1/waitlist", `{"sku":"demo","quantity":1,"buyer_id":"ann"}`).wantProblem(http.StatusServiceUnavailable, "not-ready")
	h.do("POST", at+"/return", `{"disposition":"write_off"}`).wantProblem(http.StatusServiceUnavailable, "not-ready")
	h.do("POST", "/v1/skus/mug/ship", `{"sold_before":"2026-11-27T18:00:00Z"}`).wantProblem(http.StatusServiceUnavailable, "not-ready")
	h.do("POST", "/v1/buyers/erase", `{"buyer_id":"zoe"}`).wantProblem(http.StatusServiceUnavailable, "not-ready")
	h.do("POST", at+"/return", "").wantReservation(http.StatusOK)
}

// TestShippingAfterRetentionPeriod: the record is gone, the sale is still found, and events have a receipt. Only a return
// also has what earlier versions take for a reservation.
func TestShippingAfterRetentionPeriod(t *testing.T) {
	h := newUpgradedHarness(t)
	at := h.sellUnits("demo", 2, "ann")
	h.purgeReservations("ann")
	if r := h.do("GET", at, "").wantReservation(http.StatusOK); r.Status != api.StatusConfirmed || r.BuyerID != "" {
		t.Errorf("after the retention: %+v", r)
	}

	after := h.currentEventCursor()
	if r := h.do("POST", at+"/ship", "").wantReservation(http.StatusOK); r.Shipped[0].Quantity != 2 {
		t.Errorf("shipped late: %+v", r)
	}
	h.do("POST", at+"/return", `{"lines":[{"sku":"demo","quantity":1}]}`, "Idempotency-Key: r").wantReservation(http.StatusOK)
	got := make(map[api.EventType]api.EventData)
	for line := range bytes.Lines(h.do("GET", "/v1/events?after="+after, "").wantStatus(http.StatusOK).body) {
		var e api.Event
		if err := json.Unmarshal(line, &e); err != nil {
			t.Fatal(err)
		}
		got[e.Type] = e.Data
	}
	id, one, two := path.Base(at), []api.Line{{SKU: "demo", Quantity: 1}}, []api.Line{{SKU: "demo", Quantity: 2}}
	if e, want := got[api.EventShippedLate], (&api.Receipt{ID: id, Lines: two, Shipped: two}); e.Reservation != nil || !reflect.DeepEqual(e.Receipt, want) {
		t.Errorf("shipped late: %+v", e)
	}
	want := api.EventData{Reservation: &api.Reservation{ID: id, Status: api.StatusConfirmed, Lines: one}, Receipt: &api.Receipt{ID: id, Lines: one, Shipped: two, Returned: one}}
	if e := got[api.EventReturnedLate]; !reflect.DeepEqual(e, want) {
		t.Errorf("returned late: %+v", e)
	}
}

// recordCount sends a count of a SKU, and gives the SKU.
func (h *harness) recordCount(sku, key string, counted, booked int64) (now api.SKU) {
	h.t.Helper()
	h.do("POST", "/v1/skus/"+sku+"/count", fmt.Sprintf(`{"counted":%d,"booked":%d}`, counted, booked), "Idempotency-Key: "+key).wantStatus(http.StatusOK).decode(&now)
	return now
}

// TestFutureMovementTimeIsRejected: a fact of a time that is still to come is a mistake, and changes nothing.
func TestFutureMovementTimeIsRejected(t *testing.T) {
	h := newUpgradedHarness(t)
	at := h.sellUnits("demo", 1, "ann")
	before := h.stockLevels("demo")
	for path, body := range map[string]string{
		at + "/ship": `{"happened_at":%q}`, at + "/return": `{"happened_at":%q}`, "/v1/skus/demo/restock": `{"quantity":1,"happened_at":%q}`,
		"/v1/skus/demo/adjust": `{"delta":1,"happened_at":%q}`, "/v1/skus/demo/ship": `{"sold_before":"2020-01-01T00:00:00Z","happened_at":%q}`,
		"/v1/skus/demo/count": `{"counted":1,"counted_at":%q}`,
	} {
		if p := h.do("POST", path, fmt.Sprintf(body, "2099-01-01T00:00:00Z"), "Idempotency-Key: k").wantProblem(http.StatusBadRequest, "invalid-request"); len(p.Errors) != 1 || p.Errors[0].Pointer == nil {
			t.Errorf("%s: %+v", path, p.Errors)
		}
	}
	if now := h.stockLevels("demo"); now != before {
		t.Errorf("%+v, and it was %+v", now, before)
	}
}

// TestCountWithLaterMovements sells and ships between the count and the moment when it is brought in, and brings it in twice.
func TestCountWithLaterMovements(t *testing.T) {
	h := newUpgradedHarness(t)
	shipped, waiting := h.sellUnits("demo", 5, "ann"), h.sellUnits("demo", 2, "bob")
	p := h.do("POST", "/v1/skus/demo/count", `{"counted":993,"booked":1000}`, "Idempotency-Key: k").wantProblem(http.StatusConflict, "shipping-unknown")
	if !strings.Contains(p.Detail, "Call POST /v1/skus/demo/ship") {
		t.Errorf("the detail does not lead on: %s", p.Detail)
	}
	h.do("POST", shipped+"/ship", "").wantReservation(http.StatusOK)
	booked := h.stockLevels("demo").Booked // 995, and three of them are gone
	h.do("POST", waiting+"/ship", "").wantReservation(http.StatusOK)
	h.do("POST", "/v1/skus/demo/restock", `{"quantity":10}`, "Idempotency-Key: r").wantStatus(http.StatusOK)
	for _, key := range []string{"k", "k", "again"} {
		if now := h.recordCount("demo", key, 992, booked); now.OnHand != 1000 || now.Available != 1000 || now.Booked != 1003 || now.Short != 0 {
			t.Errorf("three are missing: %+v", now.Sums)
		}
	}
	h.stockLevels("demo")
	if now := h.recordCount("demo", "found", 1003, 1003); now.OnHand != 1003 || now.Available != 1003 {
		t.Errorf("they were found: %+v", now.Sums)
	}
}

// TestCountCreatesShortfall finds fewer units than are held and sold. What comes free pays that first, at whatever shard.
func TestCountCreatesShortfall(t *testing.T) {
	h := newUpgradedHarness(t)
	var held []string
	for i := range 4 {
		held = append(held, h.do("POST", "/v1/reservations", fmt.Sprintf(`{"sku":"mug","quantity":2,"buyer_id":"b%d"}`, i)).wantReservation(http.StatusCreated).ID)
	}
	if now := h.recordCount("mug", "k", 5, 10); now.OnHand != 5 || now.Available != 0 || now.Reserved != 8 || now.Short != 3 || len(now.PendingShards) > 0 {
		t.Errorf("five of ten were found, and eight are held: %+v", now)
	}
	want := []struct{ available, short int64 }{{0, 1}, {1, 0}, {3, 0}}
	for i, w := range want {
		h.do("POST", "/v1/reservations/"+held[i]+"/cancel", "").wantReservation(http.StatusOK)
		if s := h.stockLevels("mug"); s.Available != w.available || s.Short != w.short || s.OnHand != 5 {
			t.Errorf("after %d were canceled: %+v", i+1, s)
		}
	}
	h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":3,"buyer_id":"b9"}`).wantReservation(http.StatusCreated)
}

// TestBackorders sells units before they are there, at several shards: buyers are told, and what comes in is for them first.
func TestBackorders(t *testing.T) {
	h := newUpgradedHarness(t)
	h.do("PATCH", "/v1/skus/mug", `{"backorder_limit":6}`).wantStatus(http.StatusOK)
	reserve := func(buyer string, units int) api.Reservation {
		t.Helper()
		return h.do("POST", "/v1/reservations", fmt.Sprintf(`{"sku":"mug","quantity":%d,"buyer_id":%q}`, units, buyer), "Idempotency-Key: "+buyer).wantReservation(http.StatusCreated)
	}
	late := func(r api.Reservation) int64 {
		if len(r.Backordered) == 0 {
			return 0
		}
		return r.Backordered[0].Quantity
	}
	ids := make(map[string]string)
	for _, w := range []struct {
		buyer       string
		units, late int64
	}{{"ann", 8, 0}, {"bob", 3, 1}, {"cleo", 2, 2}, {"bob", 3, 1}} {
		r := reserve(w.buyer, int(w.units))
		if ids[w.buyer] = r.ID; late(r) != w.late {
			t.Errorf("%s reserves %d: %+v", w.buyer, w.units, r)
		}
	}
	h.do("POST", "/v1/skus/mug/adjust", `{"delta":-1,"reason":"broken"}`).wantProblem(http.StatusConflict, "below-reserved")
	if s := h.stockLevels("mug"); s.OnHand != 10 || s.Available != 3 || s.Backordered != 3 || s.Short != 0 {
		t.Errorf("13 of 10 are held: %+v", s)
	}
	h.do("PATCH", "/v1/skus/mug", `{"backorder_limit":1}`).wantStatus(http.StatusOK)
	if s := h.stockLevels("mug"); s.Available != 0 || s.Backordered != 3 || s.Short != 0 {
		t.Errorf("nobody loses what was promised: %+v", s)
	}
	h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":1}`).wantProblem(http.StatusConflict, "insufficient-stock")
	h.do("POST", "/v1/skus/mug/restock", `{"quantity":4}`, "Idempotency-Key: r").wantStatus(http.StatusOK)
	if s := h.stockLevels("mug"); s.OnHand != 14 || s.Available != 2 || s.Backordered != 0 || s.Short != 0 {
		t.Errorf("a restock pays first: %+v", s)
	}
	h.do("POST", "/v1/reservations/"+ids["cleo"]+"/cancel", "").wantReservation(http.StatusOK)
	if r := reserve("dan", 4); late(r) != 1 {
		t.Errorf("three were left: %+v", r)
	}
}

// TestCountBatch brings in many at once: each is accepted or refused on its own.
func TestCountBatch(t *testing.T) {
	h := newUpgradedHarness(t)
	h.sellUnits("mug", 1, "ann")
	body := `{"counts":[{"sku":"demo","idempotency_key":"n","counted":990,"booked":1000,"reason":"night"},{"sku":"mug","idempotency_key":"n","counted":1,"booked":10},
		{"sku":"none","idempotency_key":"n","counted":1,"booked":1},{"sku":"demo","counted":1,"booked":1}]}`
	for range 2 {
		var answer api.CountsAnswer
		h.do("POST", "/v1/counts/batch", body).wantStatus(http.StatusOK).decode(&answer)
		var got []string
		for _, r := range answer.Results {
			if r.Problem != nil {
				got = append(got, r.Problem.Code)
			}
		}
		if want := []string{"shipping-unknown", "sku-not-found", "invalid-request"}; !slices.Equal(got, want) {
			t.Errorf("refused: %v", got)
		}
		if now := answer.Results[0].SKU; *now != (api.CountedSKU{SKU: "demo", Version: 1, OnHand: 990, Booked: 1000}) {
			t.Errorf("counted: %+v", now)
		}
		h.sellUnits("demo", 1, "bob") // the answer may have been lost: the count is repeated all the same
	}
}

// TestRestrictedTokenShipsAfterRetentionPeriod: a token that is good for some SKUs ships what was sold of them when the record is gone.
func TestRestrictedTokenShipsAfterRetentionPeriod(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	h.upgrade()
	at := "/v1/reservations/" + h.do("POST", "/v1/reservations", `{"sku":"demo","quantity":1,"buyer_id":"ann"}`, headers["boss"]).wantReservation(http.StatusCreated).ID
	h.do("POST", at+"/confirm", "", headers["own"]).wantReservation(http.StatusOK)
	h.purgeReservations("ann", headers["boss"])
	h.do("POST", at+"/ship", "", headers["other"]).wantProblem(http.StatusForbidden, "forbidden")
	h.do("POST", at+"/ship", "", headers["own"]).wantReservation(http.StatusOK)
}

// TestAvailabilityOfSeveralSKUs reads a list, and a page by its prefix.
func TestAvailabilityOfSeveralSKUs(t *testing.T) {
	h := newUpgradedHarness(t)
	var list api.AvailabilityList
	h.do("POST", "/v1/availability", `{"skus":["mug","none","demo"]}`).wantStatus(http.StatusOK).decode(&list)
	if len(list.Data) != 2 || list.Data[0].SKU != "mug" || list.Data[0].Available != 10 || list.Data[1].Available != 1000 || !slices.Equal(list.Unknown, []string{"none"}) {
		t.Errorf("a list: %+v", list)
	}
	h.do("POST", "/v1/availability", `{"skus":["mug",7,""]}`).wantProblem(http.StatusBadRequest, "invalid-request")
	var page api.AvailabilityPage
	h.do("GET", "/v1/availability?limit=1", "").wantStatus(http.StatusOK).decode(&page)
	if len(page.Data) != 1 || page.Data[0].SKU != "demo" || page.NextCursor == nil {
		t.Fatalf("a page: %+v", page)
	}
	h.do("GET", "/v1/availability?limit=1&prefix=m", "").wantStatus(http.StatusOK).decode(&page)
	if len(page.Data) != 1 || page.Data[0].SKU != "mug" || page.NextCursor != nil {
		t.Errorf("by prefix: %+v", page)
	}
}

// TestChangeLineToZeroUnits: a line that has no units any more is let go, and the cart that was answered can be sent again.
func TestChangeLineToZeroUnits(t *testing.T) {
	h := newUpgradedHarness(t)
	id := h.do("POST", "/v1/reservations", `{"lines":[{"sku":"demo","quantity":2},{"sku":"mug","quantity":1}]}`).wantReservation(http.StatusCreated).ID
	change := func(key, lines string) *testResponse {
		return h.do("POST", "/v1/reservations/"+id+"/change", `{"lines":`+lines+`}`, "Idempotency-Key: "+key)
	}
	want := []api.Line{{SKU: "demo", Quantity: 2}, {SKU: "mug"}}
	for _, key := range []string{"first", "second"} {
		if got := change(key, `[{"sku":"demo","quantity":2},{"sku":"mug","quantity":0}]`).wantReservation(http.StatusOK); !slices.Equal(got.Lines, want) {
			t.Errorf("%s: %+v", key, got.Lines)
		}
	}
	change("third", `[{"any_of":["mug","lamp"],"quantity":0},{"sku":"demo","quantity":1}]`).wantReservation(http.StatusOK)
	change("all", `[{"sku":"demo","quantity":0}]`).wantProblem(http.StatusBadRequest, "invalid-request")
	if mug, demo := h.stockLevels("mug"), h.stockLevels("demo"); mug.Reserved != 0 || demo.Reserved != 1 {
		t.Errorf("%d mugs and %d of demo are held", mug.Reserved, demo.Reserved)
	}
}

// TestFindReservations finds what a buyer holds and has bought, also as a guest, by buyer, key and reference.
func TestFindReservations(t *testing.T) {
	h := newUpgradedHarness(t)
	sold := path.Base(h.sellUnits("mug", 1, "ann"))
	guest := h.do("POST", "/v1/reservations", `{"sku":"demo","quantity":1,"reference":"order 7"}`, "Idempotency-Key: cart-7").wantReservation(http.StatusCreated).ID
	h.do("POST", "/v1/reservations/"+guest+"/change", `{"buyer_id":"ann"}`, "Idempotency-Key: login").wantReservation(http.StatusOK)
	gone := h.do("POST", "/v1/reservations", `{"sku":"demo","quantity":1,"buyer_id":"ann"}`).wantReservation(http.StatusCreated).ID
	h.do("POST", "/v1/reservations/"+gone+"/cancel", "").wantReservation(http.StatusOK)
	for query, want := range map[string][]string{
		"buyer=ann": {sold, guest}, "key=cart-7": {guest}, "reference=order+7": {guest}, "buyer=ann&reference=x": nil, "buyer=bob": nil,
	} {
		var page api.ReservationPage
		h.do("GET", "/v1/reservations?"+query, "").wantStatus(http.StatusOK).decode(&page)
		var got []string
		for _, r := range page.Data {
			got = append(got, r.ID)
		}
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Errorf("%s: %v, want %v", query, got, want)
		}
	}
	h.do("GET", "/v1/reservations", "").wantProblem(http.StatusBadRequest, "invalid-request")
}

// TestOldTimestampInIdempotencyKey: parcels and refunds may have numbers from long ago that tell it. That is refused only where a late duplicate would
// do more than the first request.
func TestOldTimestampInIdempotencyKey(t *testing.T) {
	h := newUpgradedHarness(t)
	at := h.sellUnits("mug", 4, "ann")
	made := uint64(h.shards.Now) - 60*60*1000
	key := fmt.Sprintf("Idempotency-Key: %08x-%04x-7000-8000-000000000000", made>>16, made&0xffff)
	for _, what := range []string{"/ship", "/return"} {
		h.do("POST", at+what, `{"lines":[{"sku":"mug","quantity":1}]}`, key).wantProblem(http.StatusUnprocessableEntity, "idempotency-key-expired")
		h.do("POST", at+what, "", key).wantReservation(http.StatusOK)
	}
}

// TestLateShipmentEventHasReservationID: nothing is known of what was shipped in all, but its event says which order it is.
func TestLateShipmentEventHasReservationID(t *testing.T) {
	e := &events.Event{}
	e.Kind, e.Reservation.Lines = allocator.EventShippedLate, []allocator.Line{{SKU: "demo", Quantity: 1}}
	w := &eventWriter{call: &call{portHandler: &portHandler{idCodec: testIDCodec}}}
	if text := string(w.encodeEvent(1, 0, e)); !strings.Contains(text, `"receipt":{"id":"r-`) {
		t.Error(text)
	}
}
