package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"stockade/internal/clientnames"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

// writeCases has the requests for one write. Each is a path, followed by a space and the body if there is one. The world of
// newSuccessWorld defines the names in them.
type writeCases struct {
	usual      string // It must change the state, and is then repeated with its key.
	empty      string // Its target has nothing to act on.
	bundle     string // Its target is a bundle.
	wrongState string
}

// casesByWrite has a row for each write that a client library offers.
var casesByWrite = map[string]writeCases{
	"reserve": skuCases(`/v1/reservations {"sku":"@","quantity":1,"buyer_id":"new"}`),
	"reserve_batch": skuCases(
		`/v1/reservations/batch {"reservations":[{"sku":"@","quantity":1,"buyer_id":"new","idempotency_key":"k"}]}`),
	"join_waitlist": skuCases(`/v1/waitlist {"sku":"@","quantity":1,"buyer_id":"new"}`),

	"extend":  openOrderCases(`/v1/reservations/@/extend {"ttl_seconds":9000}`),
	"change":  openOrderCases(`/v1/reservations/@/change {"reference":"new"}`),
	"confirm": openOrderCases(`/v1/reservations/@/confirm`),
	"cancel":  openOrderCases(`/v1/reservations/@/cancel`),
	"release": openOrderCases(`/v1/skus/cup/reservations/@/release {"reason":"test"}`),
	"cancel_key": {
		usual:      `/v1/reservations/cancel {"idempotency_key":"open","buyer_id":"ann"}`,
		empty:      `/v1/reservations/cancel {"idempotency_key":"released","buyer_id":"ann"}`,
		bundle:     `/v1/reservations/cancel {"idempotency_key":"openKit","buyer_id":"ann"}`,
		wrongState: `/v1/reservations/cancel {"idempotency_key":"sold","buyer_id":"ann"}`,
	},

	"exchange": soldOrderCases(`/v1/reservations/@/exchange {"instead_of":[{"sku":"cup","quantity":1}]}`, "$sold", "$shipped"),
	"ship":     soldOrderCases(`/v1/reservations/@/ship`, "$sold", "$shipped"),
	"return":   soldOrderCases(`/v1/reservations/@/return {"from":"shipped"}`, "$shipped", "$sold"),
	"cancel_shipment": soldOrderCases(
		`/v1/reservations/@/cancel-shipment {"happened_at":"$now"}`, "$shipped", "$sold"),
	"actions_batch": soldOrderCases(
		`/v1/actions/batch {"actions":[{"op":"ship","id":"@","idempotency_key":"k"}]}`, "$sold", "$open"),

	"put_sku":   skuCases(`/v1/skus/@ {"max_per_reservation":7}`),
	"patch_sku": skuCases(`/v1/skus/@ {"metadata":{"name":"New"}}`),
	"pause":     skuCases(`/v1/skus/@/pause`),
	"resume": {
		usual: "/v1/skus/paused/resume", empty: "/v1/skus/missing/resume", bundle: "/v1/skus/pausedKit/resume", wrongState: "/v1/skus/cup/resume",
	},
	"delete_sku": {usual: "/v1/skus/paused", empty: "/v1/skus/missing", bundle: "/v1/skus/pausedKit", wrongState: "/v1/skus/cup"},
	"restock":    skuCases(`/v1/skus/@/restock {"quantity":1}`),
	"adjust":     skuCases(`/v1/skus/@/adjust {"delta":-1,"reason":"test"}`),
	"move":       skuCases(`/v1/skus/@/move {"to_sku":"demo","quantity":1}`),
	"count":      skuCases(`/v1/skus/@/count {"counted":33,"counted_at":"$now"}`),
	"counts_batch": skuCases(
		`/v1/counts/batch {"counts":[{"sku":"@","idempotency_key":"k","counted":33,"counted_at":"$now"}]}`),
	"movements_batch": skuCases(
		`/v1/movements/batch {"movements":[{"op":"restock","sku":"@","idempotency_key":"k","quantity":1,"happened_at":"$now"}]}`),
	"ship_sku":     skuCases(`/v1/skus/@/ship {"sold_before":"$now"}`),
	"reset_buyer":  skuCases(`/v1/skus/@/buyers/ann`),
	"reset_buyers": skuCases(`/v1/skus/@/buyers`),
	"clear_waitlist": {
		usual: "/v1/skus/gone/waitlist", empty: "/v1/skus/empty/waitlist", bundle: "/v1/skus/goneKit/waitlist", wrongState: "/v1/skus/paused/waitlist",
	},
	"erase_buyer": {
		usual:      `/v1/buyers/erase {"buyer_id":"bob"}`,
		empty:      `/v1/buyers/erase {"buyer_id":"nobody"}`,
		bundle:     `/v1/buyers/erase {"buyer_id":"kitBuyer"}`,
		wrongState: `/v1/buyers/erase {"buyer_id":"waiter"}`,
	},

	"change_skus": {
		usual:      `/v1/bulk {"prefix":"cup","paused":true}`,
		empty:      `/v1/bulk {"prefix":"CUP","paused":true}`,
		bundle:     `/v1/bulk {"skus":["kit"],"sold_before":"$now"}`,
		wrongState: `/v1/bulk {"skus":["paused"],"paused":true}`,
	},
	"undo_change": {
		usual:      `/v1/bulk/undo {"id":"pause"}`,
		empty:      `/v1/bulk/undo {"id":"nothing"}`,
		bundle:     `/v1/bulk/undo {"id":"pauseKit"}`,
		wrongState: `/v1/bulk/undo {"id":"undone"}`,
	},
}

func skuCases(request string) writeCases { return casesFor(request, "cup", "empty", "kit", "paused") }

func openOrderCases(request string) writeCases {
	return casesFor(request, "$open", "$released", "$openKit", "$sold")
}

func soldOrderCases(request, usual, wrongState string) writeCases {
	return casesFor(request, usual, "$canceled", "$soldKit", wrongState)
}

func casesFor(request, usual, empty, bundle, wrongState string) writeCases {
	with := func(target string) string { return strings.ReplaceAll(request, "@", target) }
	return writeCases{with(usual), with(empty), with(bundle), with(wrongState)}
}

const (
	alreadyInEffect   = "The requested state is in effect, and the response shows it."
	countsInResponse  = "The response counts what has changed, and that number is 0."
	sameAsRealResult  = "The ledger's result equals that of a request that has moved units."
	routineForAllSKUs = "Scripts send this for every SKU, whether or not it has had sales."
	noBody            = "A response with status 204 has no body."
)

// silentSuccesses lists the successes that may change nothing without a replay marker or a warning.
var silentSuccesses = map[string]string{
	"cancel_shipment/empty":      sameAsRealResult,
	"return/empty":               sameAsRealResult,
	"ship/wrong state":           alreadyInEffect,
	"extend/repeated":            alreadyInEffect,
	"pause/wrong state":          alreadyInEffect,
	"pause/repeated":             alreadyInEffect,
	"resume/wrong state":         alreadyInEffect,
	"ship_sku/empty":             routineForAllSKUs,
	"ship_sku/wrong state":       routineForAllSKUs,
	"ship_sku/repeated":          alreadyInEffect + " The key is stored only for a cutoff in the future.",
	"reset_buyers/empty":         routineForAllSKUs,
	"reset_buyers/wrong state":   routineForAllSKUs,
	"reset_buyer/empty":          noBody,
	"reset_buyer/wrong state":    noBody,
	"clear_waitlist/empty":       countsInResponse,
	"clear_waitlist/wrong state": countsInResponse,
	"erase_buyer/empty":          countsInResponse,
	"erase_buyer/repeated":       countsInResponse,
	"change_skus/wrong state":    countsInResponse,
	"undo_change/empty":          countsInResponse,
	"undo_change/wrong state":    countsInResponse,
	"undo_change/repeated":       countsInResponse,
}

// TestNoWriteSucceedsSilently checks that every success has changed the state, is marked as a replay, or has a warning.
func TestNoWriteSucceedsSilently(t *testing.T) {
	covered := 0
	for _, op := range documentedOperations() {
		method, path, _ := strings.Cut(op.name, " ")
		id, _ := op.fields["operationId"].(string)
		methods := clientnames.MethodsOf(path, id)
		route := routeOf(newRequest(method, path, ""))
		if route == nil || method == http.MethodGet || route.class == classRead || len(methods.Go)+len(methods.Python) == 0 {
			continue
		}
		cases, ok := casesByWrite[id]
		if !ok {
			t.Errorf("the write %s has no row in casesByWrite", id)
			continue
		}
		covered++
		t.Run(id, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				w := newSuccessWorld(t)
				if got := w.write(method, cases.usual); got != changed {
					t.Errorf("the usual request %s, want a change without a warning: %s", got, w.lastResponse)
				}
				w.wantNotSilent(id+"/repeated", method, cases.usual)
				newSuccessWorld(t).wantNotSilent(id+"/empty", method, cases.empty)
				newSuccessWorld(t).wantNotSilent(id+"/bundle", method, cases.bundle)
				newSuccessWorld(t).wantNotSilent(id+"/wrong state", method, cases.wrongState)
			})
		})
	}
	if covered != len(casesByWrite) {
		t.Errorf("the test has run %d of the %d rows of casesByWrite, want all", covered, len(casesByWrite))
	}
}

// successWorld is a cluster with SKUs and orders in every state.
type successWorld struct {
	*harness
	values       map[string]string // The reservation IDs and the time that replace "$name" in a request.
	orderIDs     []string
	lastResponse []byte
}

func newSuccessWorld(t *testing.T) *successWorld {
	w := &successWorld{harness: newHarness(t), values: make(map[string]string)}
	for _, sku := range []struct{ name, body string }{
		{"cup", `{"on_hand":50}`}, {"empty", `{"on_hand":0}`}, {"gone", `{"on_hand":0}`}, {"paused", `{"on_hand":5}`},
		{"kit", `{"components":[{"sku":"cup","quantity":1}]}`},
		{"pausedKit", `{"components":[{"sku":"cup","quantity":1}]}`},
		{"goneKit", `{"components":[{"sku":"gone","quantity":1}]}`},
	} {
		w.do("PUT", "/v1/skus/"+sku.name, sku.body).wantStatus(http.StatusCreated)
	}
	w.do("PATCH", "/v1/skus/cup", `{"max_per_buyer":20}`).wantStatus(http.StatusOK)
	w.addOrder("open", "cup", "ann")
	w.addOrder("openKit", "kit", "ann")
	w.addOrder("released", "cup", "ann", "cancel")
	w.addOrder("sold", "cup", "ann", "confirm")
	w.addOrder("soldKit", "kit", "kitBuyer", "confirm")
	w.addOrder("shipped", "cup", "bob", "confirm", "ship")
	w.addOrder("canceled", "cup", "ann", "confirm", "return")
	entry := w.do("POST", "/v1/waitlist", `{"sku":"gone","quantity":1,"buyer_id":"waiter"}`, newKey()).wantReservation(http.StatusCreated)
	w.orderIDs = append(w.orderIDs, entry.ID)
	w.postBulk("", `{"skus":["paused"],"paused":true}`, "Idempotency-Key: pause")
	w.postBulk("", `{"skus":["pausedKit"],"paused":true}`, "Idempotency-Key: pauseKit")
	w.postBulk("", `{"prefix":"missing","expect":0,"paused":true}`, "Idempotency-Key: nothing")
	w.undoBulk(w.postBulk("", `{"skus":["mug"],"paused":true}`, "Idempotency-Key: undone"))
	w.values["$now"] = w.moment()
	return w
}

// addOrder reserves one unit with the name as its key, and then performs the actions.
func (w *successWorld) addOrder(name, sku, buyer string, actions ...string) {
	w.t.Helper()
	body := fmt.Sprintf(`{"sku":%q,"quantity":1,"buyer_id":%q}`, sku, buyer)
	id := w.do("POST", "/v1/reservations", body, "Idempotency-Key: "+name).wantReservation(http.StatusCreated).ID
	for _, action := range actions {
		w.do("POST", "/v1/reservations/"+id+"/"+action, "").wantStatus(http.StatusOK)
	}
	w.values["$"+name] = id
	w.orderIDs = append(w.orderIDs, id)
}

// bookkeepingFields matches the fields that change although no stock, rule or order has changed.
var bookkeepingFields = regexp.MustCompile(`"(as_of|updated_at|version)":[^,}]*|"buckets":\[[^\]]*\]`)

// state returns what clients can read about the SKUs, the orders and the buyers' limits.
func (w *successWorld) state() string {
	const skus = `{"skus":["cup","empty","gone","paused","kit","pausedKit","goneKit","mug"]}`
	text := w.do("POST", "/v1/stock", skus).wantStatus(http.StatusOK).body
	text = append(text, w.do("GET", "/v1/skus/cup/buyers/ann", "").wantStatus(http.StatusOK).body...)
	for _, id := range w.orderIDs {
		text = append(text, w.do("GET", "/v1/reservations/"+id, "").wantStatus(http.StatusOK).body...)
	}
	return bookkeepingFields.ReplaceAllString(string(text), "")
}

// writeOutcome is what a client can observe of a write.
type writeOutcome string

const (
	rejected writeOutcome = "was rejected"
	replayed writeOutcome = "was a replay"
	warned   writeOutcome = "has a warning"
	changed  writeOutcome = "changed the state"
	silent   writeOutcome = "succeeded without a change"
)

var placeholder = regexp.MustCompile(`\$\w+`)

// expand returns the path and the body of a request, with the values of its placeholders.
func (w *successWorld) expand(request string) (path, body string) {
	path, body, _ = strings.Cut(placeholder.ReplaceAllStringFunc(request, func(name string) string { return w.values[name] }), " ")
	return path, body
}

// write sends a request of writeCases with a fixed idempotency key.
func (w *successWorld) write(method, request string) writeOutcome {
	w.t.Helper()
	path, body := w.expand(request)
	r := newRequest(method, path, body)
	if !strings.HasSuffix(path, "/batch") {
		r.Header.Set(headerIdempotencyKey, "k")
	}
	if method == http.MethodPut { // The request means to replace the policy.
		r.Header.Set(headerIfMatch, "*")
	}
	before := w.state()
	response := w.send(r)
	w.lastResponse = response.body
	has := func(field string) bool { return bytes.Contains(response.body, []byte(`"`+field+`":`)) }
	var bulk api.BulkResult
	_ = json.Unmarshal(response.body, &bulk) // Other responses lack the field.
	switch {
	case response.StatusCode >= http.StatusBadRequest || has("problem") || bulk.Refused > 0:
		return rejected
	case has("warning"):
		return warned
	case response.Header.Get(headerReplayed) != "" || has("replayed"):
		return replayed
	case w.state() != before:
		return changed
	}
	return silent
}

// wantNotSilent checks that a request succeeds silently exactly if silentSuccesses lists its case.
func (w *successWorld) wantNotSilent(name, method, request string) {
	w.t.Helper()
	got := w.write(method, request)
	if reason, isListed := silentSuccesses[name]; isListed && got != silent {
		w.t.Errorf("%s %s, so it is no longer an exception for this reason: %s", name, got, reason)
	} else if !isListed && got == silent {
		w.t.Errorf("%s %s, want a warning or an entry in silentSuccesses: %s", name, got, w.lastResponse)
	}
}
