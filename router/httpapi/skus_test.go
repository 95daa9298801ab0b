package httpapi

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/router/problems"
)

// TestPutSKU covers creating and changing a SKU.
func TestPutSKU(t *testing.T) {
	h := newHarness(t)
	body := `{"on_hand":500,"safety_stock":5,"max_per_reservation":4,"max_per_buyer":2,"default_ttl_seconds":60,"max_ttl_seconds":120,
		"late_confirm":"reject","sale_starts_at":"2026-11-27T19:00:00.1239+01:00","sale_ends_at":"2026-11-28T00:00:00Z","watch":true,
		"metadata":{"z":[1, 2.50, 12345678901234567890], "a" : "\u0041\/", "o":{}}}`
	a := h.do("PUT", "/v1/skus/new.sku:1_a-B", body, "If-None-Match: *", "Idempotency-Key: p")
	var s api.SKU
	a.wantStatus(http.StatusCreated).decode(&s)
	starts := time.Date(2026, 11, 27, 18, 0, 0, 123e6, time.UTC)
	want := allocator.Policy{
		Version: 0, SafetyStock: 5, MaxPerReservation: 4, MaxPerBuyer: 2, DefaultTTL: 60_000, MaxTTL: 120_000,
		SaleStarts: allocator.Millis(starts.UnixMilli()), SaleEnds: allocator.Millis(starts.Add(6*time.Hour - 123*time.Millisecond).UnixMilli()),
		LateConfirm: allocator.LateConfirmReject, HasOwnMetrics: true,
	}
	put := h.lastCommand().(*allocator.PutSKU)
	if put.Policy != want || put.OnHand != 500 || !put.IfNoneMatch || put.IfMatch != 0 || put.SKU != "new.sku:1_a-B" {
		t.Errorf("the shard received %+v, want a creation with 500 units and the policy %+v", put, want)
	}
	metadata := `{"a":"A/","o":{},"z":[1,2.50,12345678901234567890]}`
	if string(put.Metadata) != metadata || string(s.Metadata) != metadata {
		t.Errorf("the shard received the metadata %s and the response has %s, want %s in both", put.Metadata, s.Metadata, metadata)
	}
	if a.Header.Get("ETag") != `"1"` || s.Version != 1 || s.OnHand != 500 || s.MaxPerBuyer != 2 || s.LateConfirm != api.LateConfirmReject ||
		s.SaleStartsAt != api.TimeOf(starts) || !s.Watch || s.Paused {
		t.Errorf("got %+v with ETag %s, want version 1 with the request's stock and policy", s, a.Header.Get("ETag"))
	}

	a = h.do("PUT", "/v1/skus/new.sku:1_a-B", `{}`, `If-Match: "1"`)
	a.wantStatus(http.StatusOK).decode(&s)
	defaults := allocator.Policy{DefaultTTL: allocator.DefaultTTL, MaxTTL: allocator.MaxTTL}
	if put := h.lastCommand().(*allocator.PutSKU); put.Policy != defaults || put.HasOnHand || put.Metadata != nil || put.IfMatch != 1 {
		t.Errorf("the shard received %+v, want only the default policy and If-Match 1", put)
	}
	if a.Header.Get("ETag") != `"2"` {
		t.Errorf("the ETag is %s, want version 2", a.Header.Get("ETag"))
	}
	for i, present := range []string{`*`, `W/"3"`, `"1", W/"4" ,"2"`} {
		h.do("PUT", "/v1/skus/new.sku:1_a-B", jsonText(map[string]int{"low_at": i + 1}), `If-Match: `+present).wantStatus(http.StatusOK)
	}
	h.do("PUT", "/v1/skus/new.sku:1_a-B", `{}`, `If-Match: "3", "4"`).wantProblem(http.StatusPreconditionFailed, "precondition-failed")
	h.do("PUT", "/v1/skus/none", `{}`, `If-Match: *`).wantProblem(http.StatusNotFound, "sku-not-found")
	h.do("PUT", "/v1/skus/none", `{"on_hand":1}`, `If-Match: *`).wantProblem(http.StatusBadRequest, problems.InvalidRequest)
	h.do("PUT", "/v1/skus/demo", `{"on_hand":1}`).wantProblem(http.StatusConflict, "sku-exists")
	if p := h.do("PUT", "/v1/skus/demo", `{}`, `If-Match: "7"`).wantProblem(http.StatusPreconditionFailed, "precondition-failed"); !strings.Contains(p.Detail, "use a new key") {
		t.Errorf("the detail is %q, want advice to use a new key", p.Detail)
	}
	if p := h.do("PUT", "/v1/skus/demo", `{"on_hand":1}`, `If-None-Match: *`).wantProblem(http.StatusPreconditionFailed, "precondition-failed"); !strings.HasPrefix(p.Detail, "SKU demo already exists") || p.SKU != "demo" {
		t.Errorf("got the detail %q for SKU %q, want it to say that demo already exists", p.Detail, p.SKU)
	}
	if p := h.do("PUT", "/v1/skus/none", `{}`).wantProblem(http.StatusNotFound, "sku-not-found"); p.Hint == nil || p.Hint.Options[0].Name != "on_hand" {
		t.Errorf("the hint is %+v, want it to name on_hand", p.Hint)
	}
}

// TestPutDoesNotDropSaleStart checks that a PUT without If-Match cannot remove a future sale start.
func TestPutDoesNotDropSaleStart(t *testing.T) {
	h := newHarness(t)
	const limit = `{"max_per_buyer":2}`
	later := func(sku string) {
		h.do("PUT", "/v1/skus/"+sku, `{"on_hand":5,"sale_starts_at":"2999-01-01T00:00:00Z"}`).wantStatus(http.StatusCreated)
	}
	later("demo2")
	p := h.do("PUT", "/v1/skus/demo2", limit).wantProblem(http.StatusConflict, "sale-start-dropped")
	if !strings.Contains(p.Detail, "2999-01-01") || !strings.Contains(p.Detail, "PATCH") || !strings.Contains(p.Detail, "If-Match") {
		t.Errorf("the detail is %q, want it to name the start time, PATCH and If-Match", p.Detail)
	}
	h.do("PUT", "/v1/skus/demo2?allow=start-in-past", `{"sale_starts_at":"2026-01-01T00:00:00Z"}`).wantStatus(http.StatusOK)
	h.do("PUT", "/v1/skus/demo2", limit).wantProblem(http.StatusConflict, "rules-dropped") // The sale has already started.
	for i, ifMatch := range []string{`*`, `"1"`} {
		sku := "later" + strconv.Itoa(i)
		later(sku)
		h.do("PUT", "/v1/skus/"+sku, limit, "If-Match: "+ifMatch).wantStatus(http.StatusOK)
	}
}

// TestPutDefaults checks that the default TTL is capped if the request sets only the maximum TTL.
func TestPutDefaults(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/short", `{"on_hand":0,"max_ttl_seconds":60}`).wantStatus(http.StatusCreated)
	if p := h.lastCommand().(*allocator.PutSKU).Policy; p.DefaultTTL != 60_000 || p.MaxTTL != 60_000 {
		t.Errorf("the policy is %+v, want a default and maximum TTL of 60 s", p)
	}
}

// TestPatchSKU checks that a merge patch changes only the fields that it names, and that null resets a field.
func TestPatchSKU(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		// full has a non-default value for every field of PUT except on_hand, counted_at, components and tracked, which
		// have their own tests.
		full := map[string]any{
			"safety_stock": 5.0, "backorder_limit": 3.0, "expected_at": "2026-12-01T00:00:00.000Z", "low_at": 20.0, "max_per_reservation": 4.0, "max_per_buyer": 2.0, "default_ttl_seconds": 60.0, "max_ttl_seconds": 120.0,
			"limit_group": "Tees", "max_hold_seconds": 900.0, "late_confirm": "reject", "sale_starts_at": "2026-11-27T18:00:00.000Z", "sale_ends_at": "2026-11-28T18:00:00.000Z", "watch": true, "require_token": true, "buyer_required": true,
			"draw_seconds": 90.0, "metadata": map[string]any{"a": 1.0, "b": map[string]any{"c": "d", "e": 2.0}},
		}
		for name := range fieldNames(api.PutSKURequest{}) {
			if _, ok := full[name]; !ok && name != "on_hand" && name != "counted_at" && name != "components" && name != "tracked" {
				t.Errorf("%s is not tested", name)
			}
		}
		body, _ := json.Marshal(full)
		h.do("PUT", "/v1/skus/demo", string(body)).wantStatus(http.StatusOK)
		// shown returns the values that GET reports for those fields.
		shown := func() map[string]any {
			var all map[string]any
			h.do("GET", "/v1/skus/demo", "").wantStatus(http.StatusOK).decode(&all)
			maps.DeleteFunc(all, func(name string, _ any) bool { return full[name] == nil })
			return all
		}
		defaults := map[string]any{
			"safety_stock": 0.0, "backorder_limit": 0.0, "low_at": 0.0, "max_per_reservation": 0.0, "max_per_buyer": 0.0, "default_ttl_seconds": 120.0, "max_ttl_seconds": 2592000.0,
			"late_confirm": "retake", "watch": false, "require_token": false, "buyer_required": false,
		}
		for name, was := range full {
			value, _ := json.Marshal(was)
			for _, patch := range []struct {
				body string
				want any
			}{{"null", defaults[name]}, {string(value), was}} {
				if name == "max_per_buyer" && patch.body == "null" { // limit_group requires a limit.
					patch.body, patch.want = "1", 1.0
				}
				if name == "sale_starts_at" && patch.body == "null" { // draw_seconds requires a start.
					patch.body, patch.want = `"2026-11-27T19:00:00Z"`, "2026-11-27T19:00:00.000Z"
				}
				h.do("PATCH", "/v1/skus/demo", `{"`+name+`":`+patch.body+`}`, "Content-Type: application/merge-patch+json").wantStatus(http.StatusOK)
				want := maps.Clone(full)
				want[name] = patch.want
				if patch.want == nil {
					delete(want, name)
				}
				if got := shown(); !reflect.DeepEqual(got, want) {
					t.Errorf("%s set to %s: got %v, want %v", name, patch.body, got, want)
				}
			}
		}
		var s api.SKU
		h.do("PATCH", "/v1/skus/demo", `{"metadata":{"a":null,"b":{"c":12345678901234567890,"<":1.50,"x":{"y":null}}}}`).wantStatus(http.StatusOK).decode(&s)
		if got := string(s.Metadata); got != `{"b":{"<":1.50,"c":12345678901234567890,"e":2,"x":{}}}` {
			t.Errorf("the metadata is %s, want the merged object with its numbers as written", got)
		}
	})
}

// TestPatchIsValidatedAgainstCurrentPolicy checks that a patch is rejected if the policy would be invalid after
// applying it.
func TestPatchIsValidatedAgainstCurrentPolicy(t *testing.T) {
	h := newHarness(t)
	for patch, where := range map[string]string{
		`{"max_ttl_seconds":60}`:                                 "/default_ttl_seconds",
		`{"sale_ends_at":"2026-11-27T18:00:00Z"}`:                "/sale_ends_at",
		`{"metadata":{"b":"` + strings.Repeat("x", 4000) + `"}}`: "/metadata",
	} {
		h.do("PUT", "/v1/skus/demo", `{"sale_starts_at":"2026-11-27T18:00:00Z","metadata":{"a":"`+strings.Repeat("x", 100)+`"}}`).wantStatus(http.StatusOK)
		version := h.skuVersion("demo")
		p := h.do("PATCH", "/v1/skus/demo", patch).wantProblem(http.StatusBadRequest, problems.InvalidRequest)
		if got := errorLocations(t, p.Errors); !slices.Equal(got, []string{where}) || h.skuVersion("demo") != version {
			t.Errorf("%.40s: got errors at %q, want %q and an unchanged version", patch, got, where)
		}
	}
	h.do("PATCH", "/v1/skus/demo", `{}`, `If-Match: "99"`).wantProblem(http.StatusPreconditionFailed, "precondition-failed")
	h.do("PATCH", "/v1/skus/none", `{}`).wantProblem(http.StatusNotFound, "sku-not-found")
}

// skuVersion returns the version of a SKU's policy.
func (h *harness) skuVersion(sku string) uint64 {
	var s api.SKU
	h.do("GET", "/v1/skus/"+sku, "").wantStatus(http.StatusOK).decode(&s)
	return s.Version
}

// TestGetSKU reads a SKU, and checks that the response has every field that PUT accepts.
func TestGetSKU(t *testing.T) {
	h := newHarness(t)
	for _, query := range []string{"", "?consistency=strong"} {
		var s api.SKU
		a := h.do("GET", "/v1/skus/demo"+query, "")
		a.wantStatus(http.StatusOK).decode(&s)
		if s.SKU != "demo" || s.Available != 1000 || len(s.Buckets) != 1 || s.AsOf == 0 || a.Header.Get("ETag") != `"1"` {
			t.Errorf("got %+v, want demo at version 1 with 1000 available in one bucket", s)
		}
	}
	h.do("GET", "/v1/skus/none", "").wantProblem(http.StatusNotFound, "sku-not-found")
	shown, taken := fieldNames(api.SKU{}), fieldNames(api.PutSKURequest{})
	for name := range taken {
		if !shown[name] && !shown["last_"+name] {
			t.Errorf("GET does not return %s, which PUT accepts", name)
		}
	}
}

// fieldNames lists the JSON names of a struct's fields.
func fieldNames(v any) map[string]bool {
	names := make(map[string]bool)
	for _, f := range reflect.VisibleFields(reflect.TypeOf(v)) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
			names[name] = true
		}
	}
	return names
}

// TestStockChanges covers restock, adjust, pause and resume.
func TestStockChanges(t *testing.T) {
	h := newHarness(t)
	var s api.SKU
	h.do("POST", "/v1/skus/demo/restock", `{"quantity":5,"reference":"d"}`, "Idempotency-Key: r").wantStatus(http.StatusOK).decode(&s)
	if s.OnHand != 1005 {
		t.Errorf("after the restock, on_hand is %d, want 1005", s.OnHand)
	}
	h.do("POST", "/v1/skus/demo/adjust", `{"delta":-5,"reason":"damaged"}`, newKey()).wantStatus(http.StatusOK).decode(&s)
	if s.OnHand != 1000 {
		t.Errorf("after the adjustment, on_hand is %d, want 1000", s.OnHand)
	}
	p := h.do("POST", "/v1/skus/mug/adjust", `{"delta":-11,"reason":"lost"}`, newKey()).wantProblem(http.StatusConflict, "below-reserved")
	if *p.Requested != 11 || *p.Available != 10 {
		t.Errorf("got %+v, want 11 requested and 10 available", p)
	}
	h.do("POST", "/v1/skus/demo/pause", "").wantStatus(http.StatusOK).decode(&s)
	if !s.Paused {
		t.Error("the SKU is not paused after /pause")
	}
	h.do("POST", "/v1/skus/demo/resume", "{}").wantStatus(http.StatusOK).decode(&s)
	if s.Paused {
		t.Error("the SKU is still paused after /resume")
	}
	for _, path := range []string{"restock", "adjust", "pause", "resume"} {
		body := map[string]string{"restock": `{"quantity":1}`, "adjust": `{"delta":1,"reason":"x"}`}[path]
		h.do("POST", "/v1/skus/none/"+path, body, "Idempotency-Key: k").wantProblem(http.StatusNotFound, "sku-not-found")
	}
}

// TestChangesReportWhenTheyTakeEffect checks that the response to a policy change or a pause says when all shards
// applied it, or which shards have not. In the second case, the SKU cannot be read back, but the request still
// succeeds.
func TestChangesReportWhenTheyTakeEffect(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		anchor := allocator.AnchorShard("demo", shardCount)
		for _, row := range []struct{ method, path, body string }{
			{"POST", "/v1/skus/demo/pause", ""}, {"POST", "/v1/skus/demo/resume", ""}, {"PUT", "/v1/skus/demo", "{}"},
		} {
			var sku api.SKU
			h.do(row.method, row.path, row.body).wantStatus(http.StatusOK).decode(&sku)
			if sku.EffectiveAt == 0 || sku.PendingShards != nil {
				t.Errorf("%s returned %+v, want an effective time and no pending shards", row.path, sku.Effect)
			}
			h.shards.SetDown(h.shards.Leader(anchor+1), true)
			var v api.SKUVersion
			a := h.do(row.method, row.path, row.body, "X-Timeout-Ms: 100").wantStatus(http.StatusOK)
			a.decode(&v)
			if !slices.Equal(v.PendingShards, []int{int(anchor+1) % shardCount}) || bytes.Contains(a.body, []byte("effective_at")) || a.Header.Get("ETag") != `"`+strconv.FormatUint(v.Version, 10)+`"` {
				t.Errorf("%s with an unreachable shard returned %s, want that shard as pending, no effective_at and a matching ETag", row.path, a.body)
			}
			h.shards.SetDown(h.shards.Leader(anchor+1), false)
		}
		var sku api.SKU
		h.do("GET", "/v1/skus/demo", "").wantStatus(http.StatusOK).decode(&sku)
		if sku.EffectiveAt != 0 || sku.PendingShards != nil {
			t.Errorf("a GET returned %+v, want no effective time and no pending shards", sku.Effect)
		}
	})
}

// TestListSKUs covers paging and the optional available field.
func TestListSKUs(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		var p api.SKUPage
		h.do("GET", "/v1/skus", "").wantStatus(http.StatusOK).decode(&p)
		if len(p.Data) != 2 || p.NextCursor != nil {
			t.Errorf("got %+v, want 2 SKUs and no next cursor", p)
		}
		h.do("GET", "/v1/skus?limit=1", "").wantStatus(http.StatusOK).decode(&p)
		if len(p.Data) != 1 || p.NextCursor == nil {
			t.Errorf("with limit=1: got %+v, want 1 SKU and a next cursor", p)
		}
		if p.Data[0].Available != nil {
			t.Errorf("got %+v, want no available field without with=available", p.Data[0])
		}
		// A sold-out SKU must show 0, not omit the field.
		h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":10}`).wantStatus(http.StatusCreated)
		h.do("GET", "/v1/skus?with=available", "").wantStatus(http.StatusOK).decode(&p)
		for i, want := range []int64{1000, 0} {
			if got := p.Data[i].Available; got == nil || *got != want {
				t.Errorf("%s has %v available, want %d", p.Data[i].SKU, got, want)
			}
		}
		h.shards.SetDown("n2", true)
		h.do("GET", "/v1/skus?with=available", "", "X-Timeout-Ms: 50").wantProblem(http.StatusServiceUnavailable, problems.ShardUnavailable)
		bad := h.do("GET", "/v1/skus?cursor=bad", "").wantProblem(http.StatusBadRequest, problems.InvalidRequest)
		if got := errorLocations(t, bad.Errors); got[0] != "parameter cursor" {
			t.Errorf("got errors at %q, want one at the parameter cursor", got)
		}
	})
}

// TestGetAndResetBuyer reads and resets the units that count toward a per-buyer limit. A buyer ID may contain any
// characters.
func TestGetAndResetBuyer(t *testing.T) {
	h := newHarness(t)
	h.do("PATCH", "/v1/skus/demo", `{"max_per_buyer":5}`).wantStatus(http.StatusOK)
	h.do("POST", "/v1/reservations", `{"sku":"demo","quantity":2,"buyer_id":"a/b é"}`).wantStatus(http.StatusCreated)
	var b api.Buyer
	h.do("GET", "/v1/skus/demo/buyers/a%2Fb%20%C3%A9", "").wantStatus(http.StatusOK).decode(&b)
	if want := (api.Buyer{SKU: "demo", BuyerID: "a/b é", Counted: 2, MaxPerBuyer: 5}); b != want {
		t.Errorf("got %+v, want %+v", b, want)
	}
	if a := h.do("DELETE", "/v1/skus/demo/buyers/ann", "").wantStatus(http.StatusNoContent); len(a.body) != 0 || a.Header.Get("Content-Type") != "" {
		t.Errorf("the 204 response has the headers %v and the body %q, want no body and no Content-Type", a.Header, a.body)
	}
	for _, method := range []string{"GET", "DELETE"} {
		h.do(method, "/v1/skus/none/buyers/ann", "").wantProblem(http.StatusNotFound, "sku-not-found")
		h.do(method, "/v1/skus/demo/buyers/"+strings.Repeat("b", 129), "").wantProblem(http.StatusBadRequest, problems.InvalidRequest)
		h.do(method, "/v1/skus/demo/buyers/%ff", "").wantProblem(http.StatusBadRequest, problems.InvalidRequest)
	}
}

// TestStockReconciliation checks the figures of a stock reconciliation. On each shard, in - out must equal held +
// sold.
func TestStockReconciliation(t *testing.T) {
	h := newHarness(t)
	id := h.do("POST", "/v1/reservations", `{"sku":"demo","quantity":10}`).wantReservation(http.StatusCreated).ID
	h.do("POST", "/v1/reservations/"+id+"/confirm", `{"lines":[{"sku":"demo","quantity":4}]}`).wantStatus(http.StatusOK)
	h.shards.WaitingRequestsByShard = map[allocator.ShardID]int{1: 4}
	var a api.Audit
	h.do("GET", "/v1/skus/demo/audit", "").wantStatus(http.StatusOK).decode(&a)
	sold := int64(0)
	for _, s := range a.Shards {
		sold += s.Sold
		isAnchor := s.Shard == int(allocator.AnchorShard("demo", shardCount))
		wantWaiting := map[bool]int{true: 4}[s.Shard == 1]
		if s.In-s.Out != s.Held+s.Sold || s.Anchor != isAnchor || len(s.Hash) != 16 || s.Waiting != wantWaiting {
			t.Errorf("got the shard %+v, want balanced figures, a hash, anchor %t and %d waiting", s, isAnchor, wantWaiting)
		}
	}
	if !a.Balanced || a.SoldOut || len(a.Shards) != shardCount || sold != 4 || a.OnHand != 1000 || a.Committed != 4 {
		t.Errorf("got %+v, want a balanced reconciliation of all shards with 1000 on hand and 4 committed", a)
	}
	h.do("GET", "/v1/skus/none/audit", "").wantProblem(http.StatusNotFound, "sku-not-found")
}

// TestCluster checks the cluster status, including the retention period and a shard without a leader.
func TestCluster(t *testing.T) {
	h := newHarness(t)
	h.shards.SetDown("n2", true) // n2 leads shard 1.
	var c api.Cluster
	a := h.do("GET", "/v1/cluster", "").wantStatus(http.StatusOK)
	a.decode(&c)
	if c.ClusterID != "c-1" || c.RetentionSeconds != 900 || c.FailureTolerance != 0 || *c.Shards[0].Leader != "n1" || c.Shards[1].Leader != nil || len(c.Shards[0].Replicas) != 2 {
		t.Errorf("got %+v, want cluster c-1 with a retention period of 900 s, no failure tolerance and no leader for shard 1", c)
	}
	if !bytes.Contains(a.body, []byte(`"leader":null`)) {
		t.Errorf("got %s, want a null leader for shard 1", a.body)
	}
}

// TestNodes checks the node list that clients of the data port use for discovery.
func TestNodes(t *testing.T) {
	h := newHarness(t)
	var l api.NodeList
	h.do("GET", "/v1/nodes", "").wantStatus(http.StatusOK).decode(&l)
	if want := (api.NodeAddress{ID: "n1", HTTP: "http-n1", Alive: true}); l.ClusterID != "c-1" || len(l.Nodes) != 3 || l.Nodes[0] != want {
		t.Errorf("got %+v, want cluster c-1 with 3 nodes, the first being %+v", l, want)
	}
}

// TestUnusualSKUNames checks that SKU names with special characters are preserved, however a client encodes them in
// a path.
func TestUnusualSKUNames(t *testing.T) {
	h := newHarness(t)
	for _, name := range []string{"212/W0-54", "TEE BLACK XL", "Mütze-M", "HC|PINK", "SET#2", "CREAM (50ml)", "..", "~x", "100%", strings.Repeat("é", 64)} {
		at := "/v1/skus/" + api.SKUSegment(name)
		var sku api.SKU
		h.do("PUT", at, `{"on_hand":5}`).wantStatus(http.StatusCreated).decode(&sku)
		if sku.SKU != name {
			t.Errorf("the SKU %q was created as %q", name, sku.SKU)
		}
		line, _ := json.Marshal(name)
		h.do("POST", "/v1/reservations", `{"sku":`+string(line)+`,"quantity":1}`).wantStatus(http.StatusCreated)
		h.do("GET", at+"/availability", "").wantStatus(http.StatusOK)
		if name[0] != '~' {
			h.do("GET", "/v1/skus/"+url.PathEscape(name), "").wantStatus(http.StatusOK)
		}
	}
	h.do("GET", "/v1/skus/Mu\u0308tze-M", "").wantStatus(http.StatusOK)
	h.do("GET", "/v1/skus?prefix=TEE%20", "").wantStatus(http.StatusOK)
}
