package httpapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/tests/harness/fakeshards"
)

// trialRequest is a request whose body may have the placeholder $now.
type trialRequest struct{ method, path, body string }

// doTrial sends a request to the admin port. The response is not compared with the OpenAPI document, which lacks the trial objection.
func (h *harness) doTrial(r trialRequest) *testResponse {
	var headers []string
	if r.path != "/v1/bulk/check" && !strings.Contains(r.path, "import") && !strings.Contains(r.body, "idempotency_key") {
		headers = append(headers, newKey())
	}
	recorder := httptest.NewRecorder()
	h.admin.ServeHTTP(recorder, newRequest(r.method, r.path, strings.ReplaceAll(r.body, "$now", h.fromNow(0)), headers...))
	return &testResponse{Response: recorder.Result(), t: h.t, body: recorder.Body.Bytes()}
}

// bulkTrial returns a bulk change of two SKUs. The trial rule objects only to the second one.
func bulkTrial(action string) trialRequest {
	return trialRequest{"POST", "/v1/bulk", `{"skus":["demo","mug"],` + action + `}`}
}

// plannedWrites has requests that must meet an objection, by their operation. Both SKUs are paused by the bulk change "pause".
var plannedWrites = map[string][]trialRequest{
	opPutSKU: {{"PUT", "/v1/skus/mug", `{"backorder_limit":2000}`}, {"PUT", "/v1/skus/mug-2", `{"on_hand":1}`}},
	"patch_sku": {
		{"PATCH", "/v1/skus/mug", `{"backorder_limit":2000}`},
		{"PATCH", "/v1/skus/mug", `{"sale_ends_at":"$now","low_at":1}`},
		{"PATCH", "/v1/skus/mug", `{"sale_starts_at":"2999-01-01T00:00:00Z","draw_seconds":60}`},
	},
	opDeleteSKU:      {{"DELETE", "/v1/skus/mug", ""}},
	opResume:         {{"POST", "/v1/skus/mug/resume", ""}},
	"reset_buyer":    {{"DELETE", "/v1/skus/mug/buyers/ann", ""}},
	"reset_buyers":   {{"DELETE", "/v1/skus/mug/buyers", ""}},
	"clear_waitlist": {{"DELETE", "/v1/skus/mug/waitlist", ""}},
	opBulk: {
		bulkTrial(`"rules":{"backorder_limit":2000}`), bulkTrial(`"rules":{"sale_ends_at":"$now","low_at":1}`),
		bulkTrial(`"paused":false`), bulkTrial(`"delta":2000`), bulkTrial(`"delete":true`),
	},
	"restock":         {{"POST", "/v1/skus/mug/restock", `{"quantity":1}`}},
	"adjust":          {{"POST", "/v1/skus/mug/adjust", `{"delta":1,"reason":"found"}`}},
	"move":            {{"POST", "/v1/skus/mug/move", `{"to_sku":"demo","quantity":1}`}, {"POST", "/v1/skus/demo/move", `{"to_sku":"mug","quantity":1}`}},
	"count":           {{"POST", "/v1/skus/mug/count", `{"counted":1,"counted_at":"$now"}`}},
	"counts_batch":    {{"POST", "/v1/counts/batch", `{"counts":[{"sku":"mug","idempotency_key":"k","counted":1,"counted_at":"$now"}]}`}},
	"movements_batch": {{"POST", "/v1/movements/batch", movementsBody("$now", `"op":"restock","sku":"mug","idempotency_key":"k","quantity":1`)}},
	"reenter_stock":   {{"POST", "/v1/cluster/reenter/stock", `{"changes":[{"op":"restock","sku":"mug","idempotency_key":"k","delta":1}]}`}},
	"undo_change":     {{"POST", "/v1/bulk/undo", `{"id":"pause"}`}},
	opImport:          {{"POST", "/v1/skus/import?existing=policy", `{"sku":"mug","backorder_limit":2000}`}},
}

// emergencyWrites has requests that must succeed despite an objection.
var emergencyWrites = map[string][]trialRequest{
	opPause:  {{"POST", "/v1/skus/mug/pause", ""}},
	opPutSKU: {{"PUT", "/v1/skus/mug", `{"sale_ends_at":"$now"}`}},
	"patch_sku": {
		{"PATCH", "/v1/skus/mug", `{"sale_ends_at":"$now"}`}, {"PATCH", "/v1/skus/mug", `{"sale_starts_at":"2999-01-01T00:00:00Z"}`},
	},
	opBulk: {
		bulkTrial(`"paused":true`), bulkTrial(`"delta":-1`), bulkTrial(`"sold_before":"$now"`),
		bulkTrial(`"rules":{"sale_ends_at":"$now"}`), bulkTrial(`"rules":{"sale_starts_at":"2999-01-01T00:00:00Z"}`),
	},
	"adjust":    {{"POST", "/v1/skus/mug/adjust", `{"delta":-1,"reason":"lost"}`}},
	opShipSKU:   {{"POST", "/v1/skus/mug/ship", `{"sold_before":"$now"}`}},
	opStopSales: {{"POST", "/v1/cluster/stop-sales", ""}},
}

// writesToOtherState change orders, buyers or the cluster, and meet no objection of the planner. Resuming all sales changes a SKU
// only by pausing it.
var writesToOtherState = []string{
	opRelease, "erase_buyer", opReenter, "reenter_erasures", "set_reentry_status", "resume_sales", "drain_node", "undrain_node",
	"replace_node", "remove_node", "handoff_shard", "split_cluster", "upgrade_cluster", "postpone_upgrade", "advance_time",
	"set_returns_for", "put_token", "revoke_token", opPprof,
}

// objectToMugs adds a rule to the planner, and to no other code. Its code is the only one that an undo can meet.
func (h *harness) objectToMugs() {
	h.trialRule = func(p *plan.Plan) {
		if strings.HasPrefix(p.Change.SKU, "mug") {
			p.Object(api.ObjectionInterruptedDraw, "This is the trial objection.")
		}
	}
}

func TestEveryWriteMeetsANewObjection(t *testing.T) {
	for _, r := range slices.Concat(adminRoutes, dataOnlyRoutes) {
		isListed := plannedWrites[r.op] != nil || emergencyWrites[r.op] != nil || slices.Contains(writesToOtherState, r.op)
		if r.isAudited() && !isListed {
			t.Errorf("no list of this test has the write %s", r.op)
		}
		for _, request := range plannedWrites[r.op] {
			t.Run("planned "+r.op, func(t *testing.T) { simtime.Test(t, func(t *testing.T) { checkMeetsTrialObjection(t, request) }) })
		}
		for _, request := range emergencyWrites[r.op] {
			t.Run("emergency "+r.op, func(t *testing.T) { simtime.Test(t, func(t *testing.T) { checkIsEmergency(t, request) }) })
		}
	}
}

func checkMeetsTrialObjection(t *testing.T, request trialRequest) {
	h := newHarness(t)
	h.postBulk("", `{"all":true,"paused":true}`, "Idempotency-Key: pause")
	h.objectToMugs()
	requests := []trialRequest{request}
	if request.path == "/v1/bulk" {
		requests = append(requests, trialRequest{"POST", "/v1/bulk?dry_run=1", request.body}, trialRequest{"POST", "/v1/bulk/check", request.body})
	}
	commands := h.shards.AppliedCommandCount()
	for _, r := range requests {
		if body := string(h.doTrial(r).body); !strings.Contains(body, "This is the trial objection.") {
			t.Errorf("%v returned %s, want the trial objection", r, body)
		}
	}
	if h.shards.AppliedCommandCount() != commands {
		t.Errorf("%v has applied %T, want no command", request, h.lastCommand())
	}
}

func checkIsEmergency(t *testing.T, request trialRequest) {
	h := newHarness(t)
	h.objectToMugs()
	if request.path == "/v1/bulk" {
		var check api.OpeningCheck
		h.doTrial(trialRequest{"POST", "/v1/bulk/check", request.body}).wantStatus(http.StatusOK).decode(&check)
		if !check.Emergency || check.Objections != nil {
			t.Errorf("the check of %v is %+v, want an emergency without objections", request, check)
		}
	}
	if body := string(h.doTrial(request).wantStatus(http.StatusOK).body); strings.Contains(body, "trial objection") {
		t.Errorf("%v returned %s, want no objection", request, body)
	}
}

// TestCheckOfAnEmergencyWorksInAnOutage checks the request for which the console waits before it ends or postpones a sale.
func TestCheckOfAnEmergencyWorksInAnOutage(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.shards.SetDown(h.shards.Leader(allocator.AnchorShard("mug", shardCount)), true)
		for rules, want := range map[string]int{
			`{"sale_ends_at":"$now"}`: http.StatusOK, `{"sale_starts_at":"2999-01-01T00:00:00Z"}`: http.StatusOK,
			`{"sale_starts_at":null}`: http.StatusServiceUnavailable,
		} {
			h.doTrial(trialRequest{"POST", "/v1/bulk/check", `{"skus":["mug"],"rules":` + rules + `}`}).wantStatus(want)
		}
	})
}

func TestDryRunPredictsEveryRejection(t *testing.T) {
	const selection = `{"skus":["demo","ebook","kit","mug","nothing"],`
	for action, want := range map[string]string{
		`"paused":true`:                  "nothing sku-not-found",
		`"paused":false`:                 "nothing sku-not-found",
		`"rules":{"safety_stock":50}`:    "ebook invalid-request, kit invalid-request, mug below-reserved, nothing sku-not-found",
		`"rules":{"limit_group":"cups"}`: "demo invalid-request, ebook invalid-request, kit invalid-request, mug invalid-request, nothing sku-not-found",
		`"delta":-50`:                    "ebook sku-untracked, kit sku-has-components, mug below-reserved, nothing sku-not-found",
		`"delta":5`:                      "ebook sku-untracked, kit sku-has-components, nothing sku-not-found",
		`"sold_before":"$now"`:           "nothing sku-not-found",
		`"delete":true`:                  "demo sku-on-sale, ebook sku-on-sale, kit sku-on-sale, mug sku-is-component, nothing sku-not-found",
	} {
		simtime.Test(t, func(t *testing.T) {
			h := newHarness(t)
			h.do("PUT", "/v1/skus/ebook", `{"tracked":false}`).wantStatus(http.StatusCreated)
			h.do("PUT", "/v1/skus/kit", `{"components":[{"sku":"mug","quantity":1}]}`).wantStatus(http.StatusCreated)
			h.do("POST", "/v1/skus/mug/pause", "").wantStatus(http.StatusOK)
			body := selection + strings.ReplaceAll(action, "$now", h.fromNow(0)) + "}"
			predicted := h.postBulk("?dry_run=1&list_rejected=1", body, newKey()).Rejected
			rejected := h.postBulk("?list_rejected=1", body, newKey()).Rejected
			var codes []string
			for _, r := range rejected {
				codes = append(codes, r.SKU+" "+r.Code)
			}
			for i := range predicted {
				predicted[i].NeedsPause = false // Only a dry run has this field.
			}
			if !slices.Equal(predicted, rejected) || strings.Join(codes, ", ") != want {
				t.Errorf("the dry run of %s rejects %v, and the change %v, want %s in both", action, predicted, rejected, want)
			}
		})
	}
}

func TestBulkChangeAdvisesALowerSafetyStock(t *testing.T) {
	h := newHarness(t)
	reasons := h.postBulk("", `{"skus":["mug"],"rules":{"safety_stock":50}}`).Reasons
	if len(reasons) != 1 || !strings.Contains(reasons[0].Detail, "Set a lower safety stock") {
		t.Errorf("the reasons are %+v, want the advice to lower the safety stock", reasons)
	}
}

// interleave sends a request, holds back its first command of a kind, and calls between before that command applies.
func (h *harness) interleave(r trialRequest, kind allocator.Kind, between func(), headers ...string) *testResponse {
	stalled := h.stallAt(stallPoint{kind, 1})
	response := make(chan *testResponse)
	go func() { response <- h.do(r.method, r.path, r.body, headers...) }()
	select {
	case <-stalled:
	case early := <-response:
		h.t.Fatalf("%v returned %s without the expected command", r, early.body)
	}
	between()
	h.shards.ApplyHeldProposals()
	return <-response
}

func TestConcurrentCreationsDropNoRule(t *testing.T) {
	for _, key := range []string{"Accept: */*", "Idempotency-Key: k"} {
		h := newHarness(t)
		h.interleave(trialRequest{"PUT", "/v1/skus/ebook", `{"tracked":false}`}, allocator.KindPutSKU, func() {
			h.do("PUT", "/v1/skus/ebook", `{"tracked":false,"max_per_buyer":1}`).wantStatus(http.StatusCreated)
		}, key).wantProblem(http.StatusConflict, "rules-dropped")
	}
}

func TestReplacementOfADeletedSKUIsPlannedAgain(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/ebook", `{"tracked":false}`).wantStatus(http.StatusCreated)
	h.interleave(trialRequest{"PUT", "/v1/skus/ebook", `{"tracked":false,"max_per_buyer":1}`}, allocator.KindPutSKU, func() {
		h.do("POST", "/v1/skus/ebook/pause", "").wantStatus(http.StatusOK)
		h.do("DELETE", "/v1/skus/ebook", "").wantStatus(http.StatusNoContent)
	}).wantStatus(http.StatusCreated)
}

// endMugsWithExpiredReservation ends the sale of mugs, and returns the path that confirms an expired reservation of them.
func (h *harness) endMugsWithExpiredReservation() string {
	late := h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":1,"ttl_seconds":1}`).wantReservation(http.StatusCreated)
	h.do("PATCH", "/v1/skus/mug", fmt.Sprintf(`{"sale_ends_at":%q}`, h.fromNow(0))).wantStatus(http.StatusOK)
	h.shards.AdvanceTime(2000)
	h.shards.TickAll()
	return "/v1/reservations/" + late.ID + "/confirm"
}

func TestDeletionExcludesLateConfirmation(t *testing.T) {
	for _, deletion := range []trialRequest{{"DELETE", "/v1/skus/mug", ""}, {"POST", "/v1/bulk", `{"skus":["mug"],"delete":true}`}} {
		h := newHarness(t)
		confirm := h.endMugsWithExpiredReservation()
		h.interleave(deletion, allocator.KindDeleteSKU, func() { h.do("POST", confirm, "").wantStatus(http.StatusConflict) })
		h.do("GET", "/v1/skus/mug", "").wantStatus(http.StatusNotFound)
	}
}

func TestFailedDeletionRevertsItsPause(t *testing.T) {
	for want, between := range map[string]func(h *harness, confirm string){
		api.ObjectionSoldUnits: func(h *harness, confirm string) { h.do("POST", confirm, "").wantStatus(http.StatusOK) },
		"sku-on-sale": func(h *harness, _ string) {
			h.do("PATCH", "/v1/skus/mug", `{"sale_ends_at":null}`).wantStatus(http.StatusOK)
		},
	} {
		h := newHarness(t)
		confirm := h.endMugsWithExpiredReservation()
		deletion := trialRequest{"DELETE", "/v1/skus/mug", ""}
		h.interleave(deletion, allocator.KindSetPaused, func() { between(h, confirm) }).wantProblem(http.StatusConflict, want)
		if h.mug().Paused {
			t.Errorf("the SKU is paused after %s, want it as before the deletion", want)
		}
	}
}

// TestFailedDeletionOpensNoSale pauses a SKU that the deletion has already paused, and reopens its sale.
func TestFailedDeletionOpensNoSale(t *testing.T) {
	h := newHarness(t)
	h.endMugsWithExpiredReservation()
	p := h.interleave(trialRequest{"DELETE", "/v1/skus/mug", ""}, allocator.KindDeleteSKU, func() {
		h.do("POST", "/v1/skus/mug/pause", "").wantStatus(http.StatusOK)
		h.do("PATCH", "/v1/skus/mug", `{"sale_ends_at":null}`).wantStatus(http.StatusOK)
	}).wantProblem(http.StatusPreconditionFailed, "precondition-failed")
	if !h.mug().Paused || !strings.Contains(p.Detail, "has paused the SKU") {
		t.Errorf("the deletion returned %q and left %+v, want a paused SKU and an error that says so", p.Detail, h.mug())
	}
}

func TestCreationOutlastsADeletion(t *testing.T) {
	h := newHarness(t)
	h.do("POST", "/v1/skus/mug/pause", "").wantStatus(http.StatusOK)
	h.interleave(trialRequest{"PUT", "/v1/skus/mug", `{"on_hand":1}`}, allocator.KindPutSKU, func() {
		h.do("DELETE", "/v1/skus/mug", "").wantStatus(http.StatusNoContent)
	}, "If-None-Match: *").wantStatus(http.StatusCreated)
}

func TestEndOfABundleNeedsNoComponent(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		part, kit := skuAnchoredAt(1, "part"), skuAnchoredAt(0, "kit")
		h.createSKU(part, 5)
		h.do("PUT", "/v1/skus/"+kit, `{"components":[{"sku":"`+part+`","quantity":1}]}`).wantStatus(http.StatusCreated)
		h.shards.SetDown(h.shards.Leader(1), true)
		h.doTrial(trialRequest{"PATCH", "/v1/skus/" + kit, `{"sale_ends_at":"$now"}`}).wantStatus(http.StatusOK)
		ended := h.postBulk("", `{"skus":["`+kit+`"],"rules":{"sale_ends_at":"`+h.fromNow(-time.Hour)+`"}}`)
		h.wantCounts("the bulk change", bulkCounts(ended), 1, 0, 0)
	})
}

func TestPauseIsAuditedBeforeFinalization(t *testing.T) {
	var values []string
	for _, h := range []*harness{newHarness(t), newUnfinalizedHarness(t)} {
		h.enableAuditLog()
		h.do("POST", "/v1/skus/mug/pause", "", "Request-Id: pause").wantStatus(http.StatusOK)
		values = append(values, describeValues(h.auditEntry("pause", "")))
	}
	if values[0] != values[1] {
		t.Errorf("the audit log has %s before the finalization, want %s", values[1], values[0])
	}
}

func TestDeletionOfAnEndedSKUHonorsIfMatch(t *testing.T) {
	h := newHarness(t)
	h.endMugsWithExpiredReservation()
	h.do("DELETE", "/v1/skus/mug", "", `If-Match: "1"`).wantProblem(http.StatusPreconditionFailed, "precondition-failed")
	h.shards.InjectFaults(fakeshards.FaultSequence(fakeshards.LostResponse))
	h.do("DELETE", "/v1/skus/mug", "", `If-Match: "2"`).wantStatus(http.StatusNoContent)
}

func TestUnchangedPolicyDisturbsNobody(t *testing.T) {
	const policy = `{"max_per_buyer":2,"safety_stock":1,"metadata":{"name":"Mug","color":"red"}}`
	h := newHarness(t)
	h.enableAuditLog()
	h.do("PUT", "/v1/skus/mug", policy).wantStatus(http.StatusOK)
	before := h.mug()
	h.shards.AdvanceTime(3_600_000)
	for _, r := range []trialRequest{
		{"PUT", "/v1/skus/mug", policy},
		{"PUT", "/v1/skus/mug", `{"metadata": {"color":"red", "name":"Mug"}, "safety_stock":1, "max_per_buyer":2, "tracked":true}`},
		{"PATCH", "/v1/skus/mug", `{"max_per_buyer":2,"metadata":{"name":"Mug"}}`},
		{"PATCH", "/v1/skus/mug", `{}`},
	} {
		var got api.SKU
		h.do(r.method, r.path, r.body, "Request-Id: same", newKey()).wantStatus(http.StatusOK).decode(&got)
		if got.Version != before.Version || got.UpdatedAt != before.UpdatedAt || got.EffectiveAt == 0 {
			t.Errorf("%v returned %+v, want the version and the update time of %+v, and a time of effect", r, got, before)
		}
	}
	if entry := h.auditEntry("same", ""); entry != nil {
		t.Errorf("the audit log has %+v, want no entry", entry)
	}

	h.do("PUT", "/v1/skus/mug", policy, "Idempotency-Key: hourly").wantStatus(http.StatusOK)
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":1}`).wantStatus(http.StatusOK)
	h.do("PUT", "/v1/skus/mug", policy, "Idempotency-Key: hourly").wantReplay()
	if got := h.mug().Policy.MaxPerBuyer; got != 1 {
		t.Errorf("the limit is %d after the retry of an unchanged PUT, want the later limit 1", got)
	}
}
