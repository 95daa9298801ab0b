package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/fakeshards"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
	"stockade/shard/shardrpc"
)

const jobKey = "Idempotency-Key: job"

// theJob is the change that a request with jobKey makes.
var theJob = api.BulkResult{ID: "job"}

// wantCounts checks how many SKUs were changed, needed no change and were rejected.
func (h *harness) wantCounts(what string, got [3]int, changed, same, refused int) {
	h.t.Helper()
	if want := [3]int{changed, same, refused}; got != want {
		h.t.Errorf("%s: changed, same and refused are %v, want %v", what, got, want)
	}
}

// wantMug checks the state of the SKU mug, which starts with 10 units and no limit.
func (h *harness) wantMug(when string, onHand int64, paused bool, limit int64) {
	h.t.Helper()
	var sku api.SKU
	h.do("GET", "/v1/skus/mug", "").want(http.StatusOK).decode(&sku)
	const layout = "on_hand=%d paused=%t max_per_buyer=%d"
	got := fmt.Sprintf(layout, sku.OnHand, sku.Paused, sku.MaxPerBuyer)
	if want := fmt.Sprintf(layout, onHand, paused, limit); got != want {
		h.t.Errorf("%s: mug has %s, want %s", when, got, want)
	}
}

// stall starts a bulk change with jobKey, and freezes it when it sends its nth command of the given kind. The returned
// function delivers that command and waits for the response.
func (h *harness) stall(body string, kind allocator.Kind, nth int) (resume func() *answer) {
	stalled := make(chan struct{})
	h.shards.Misbehave(func(p *shardrpc.Proposal) fakeshards.Fault {
		if allocator.CommandKind(p.Command) != kind {
			return fakeshards.Fine
		}
		nth--
		if nth != 0 {
			return fakeshards.Fine
		}
		close(stalled)
		return fakeshards.Hold
	})
	response := make(chan *answer)
	go func() { response <- h.do("POST", "/v1/bulk", body, jobKey) }()
	<-stalled
	return func() *answer {
		h.shards.Release()
		return <-response
	}
}

// The entries of a job for one SKU, in their order.
const (
	headerEntry = iota + 1
	planEntry
	outcomeEntry
)

func TestBulkRetryKeepsItsSelection(t *testing.T) {
	h := newGoods(t)
	h.put("empty", 0)
	const body = `{"filter":"sold_out","delta":5,"expect":1}`
	h.bulk("", body, jobKey)
	h.put("new", 0)
	h.put("newer", 0)
	var replay api.BulkResult
	response := h.do("POST", "/v1/bulk", body, jobKey).want(http.StatusOK)
	response.decode(&replay)
	h.wantCounts("replay", fates(replay), 1, 0, 0)
	if response.Header.Get(headerReplayed) != "true" {
		t.Error("the retry of a finished change is not marked as replayed")
	}
	if got := h.listed("filter=sold_out"); got != "new newer" || h.sums("empty").OnHand != 5 {
		t.Errorf("sold out after the retry: %q, want the two new SKUs; empty has %+v, want 5 units", got, h.sums("empty"))
	}
}

func TestFinishedBulkChangeIsNotRepeated(t *testing.T) {
	h := newGoods(t)
	h.do("POST", "/v1/skus/demo/pause", "").want(http.StatusOK)
	const body = `{"all":true,"paused":true}`
	h.bulk("", body, jobKey)
	h.bulk("", `{"all":true,"paused":false}`)
	h.wantCounts("replay", fates(h.bulk("", body, jobKey)), 1, 1, 0)
	if got := h.listed("filter=paused"); got != "" {
		t.Errorf("the replay paused %s again", got)
	}
}

func TestOtherEditsDoNotBlockUndo(t *testing.T) {
	h := newGoods(t)
	pause := h.bulk("", `{"skus":["mug"],"paused":true}`)
	rules := h.bulk("", `{"skus":["mug"],"rules":{"max_per_buyer":null,"low_at":2}}`)
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":3}`).want(http.StatusOK)
	h.do("POST", "/v1/skus/mug/restock", `{"quantity":1}`, "Idempotency-Key: r").want(http.StatusOK)
	h.wantCounts("undo of the pause", h.undo(pause), 1, 0, 0)
	h.wantCounts("undo of low_at", h.undo(rules), 1, 0, 0)
	h.wantMug("after both undos", 11, false, 3)
}

func TestUndoKeepsCountWithBooked(t *testing.T) {
	h := newGoods(t)
	done := h.bulk("", `{"skus":["mug"],"delta":-4}`, jobKey)
	h.do("POST", "/v1/skus/mug/count", `{"counted":10,"booked":6}`, "Idempotency-Key: c").want(http.StatusOK)
	h.wantCounts("undo", h.undo(done), 0, 0, 1)
	h.wantMug("after the undo", 10, false, 0)
}

// TestStalledBulkChange freezes an attempt before each of its commands. Another request then finishes or undoes the
// change, and the first attempt must have no further effect when it resumes.
func TestStalledBulkChange(t *testing.T) {
	type stallPoint struct {
		kind allocator.Kind
		nth  int
	}
	for _, action := range []struct {
		body   string
		kind   allocator.Kind
		onHand int64
		paused bool
		limit  int64
	}{
		{`"paused":true`, allocator.KindSetPaused, 10, true, 0},
		{`"rules":{"max_per_buyer":2}`, allocator.KindPutSKU, 10, false, 2},
		{`"delta":3`, allocator.KindRestock, 13, false, 0},
		{`"delta":-3`, allocator.KindAdjust, 7, false, 0},
	} {
		body := `{"skus":["mug"],` + action.body + `}`
		for name, point := range map[string]stallPoint{
			"header":  {allocator.KindAppendBulkEntry, headerEntry},
			"plan":    {allocator.KindAppendBulkEntry, planEntry},
			"command": {action.kind, 1},
			"outcome": {allocator.KindAppendBulkEntry, outcomeEntry},
		} {
			t.Run(action.body+" retried at "+name, func(t *testing.T) {
				h := newGoods(t)
				resume := h.stall(body, point.kind, point.nth)
				h.wantCounts("retry", fates(h.bulk("", body, jobKey)), 1, 0, 0)
				var first api.BulkResult
				resume().want(http.StatusOK).decode(&first)
				h.wantCounts("first attempt", fates(first), 1, 0, 0)
				h.wantMug("after both attempts", action.onHand, action.paused, action.limit)
				h.wantCounts("undo", h.undo(theJob), 1, 0, 0)
				h.wantMug("after the undo", 10, false, 0)
			})
			if name == "header" {
				continue
			}
			t.Run(action.body+" undone at "+name, func(t *testing.T) {
				h := newGoods(t)
				resume := h.stall(body, point.kind, point.nth)
				applied := map[string]int{"outcome": 1}[name]
				h.wantCounts("undo", h.undo(theJob), applied, 0, 0)
				resume()
				h.wantMug("after the first attempt has resumed", 10, false, 0)
				h.do("POST", "/v1/bulk", body, jobKey).problem(http.StatusUnprocessableEntity, "idempotency-key-reused")
			})
		}
	}
}

func TestFirstBulkRequestOwnsTheKey(t *testing.T) {
	h := newGoods(t)
	resume := h.stall(`{"skus":["mug"],"paused":true}`, allocator.KindAppendBulkEntry, headerEntry)
	h.bulk("", `{"skus":["mug"],"delta":1}`, jobKey)
	resume().problem(http.StatusUnprocessableEntity, "idempotency-key-reused")
	h.wantMug("after both requests", 11, false, 0)
}

func TestEditDuringBulkChange(t *testing.T) {
	const body = `{"skus":["mug"],"paused":true}`
	t.Run("another field", func(t *testing.T) {
		h := newGoods(t)
		resume := h.stall(body, allocator.KindSetPaused, 1)
		h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":3}`).want(http.StatusOK)
		resume()
		h.wantMug("after the change", 10, true, 3)
		h.wantCounts("undo", h.undo(theJob), 1, 0, 0)
	})
	t.Run("manual pause", func(t *testing.T) {
		h := newGoods(t)
		resume := h.stall(body, allocator.KindSetPaused, 1)
		h.do("POST", "/v1/skus/mug/pause", "").want(http.StatusOK)
		h.wantCounts("undo", h.undo(theJob), 0, 0, 0)
		resume()
		h.wantMug("after the undo", 10, true, 0)
	})
	t.Run("manual resume", func(t *testing.T) {
		h := newGoods(t)
		resume := h.stall(body, allocator.KindAppendBulkEntry, outcomeEntry)
		h.do("POST", "/v1/skus/mug/resume", "").want(http.StatusOK)
		h.bulk("", body, jobKey)
		resume()
		h.wantMug("after the retry", 10, false, 0)
	})
}

// Only the ledger knows whether a policy change was applied. Other edits can leave any values in the fields.
func TestEditDuringBulkPolicyChange(t *testing.T) {
	const body = `{"skus":["mug"],"rules":{"max_per_buyer":2,"max_per_reservation":2}}`
	t.Run("before the command", func(t *testing.T) {
		h := newGoods(t)
		resume := h.stall(body, allocator.KindPutSKU, 1)
		h.do("PATCH", "/v1/skus/mug", `{"low_at":1}`).want(http.StatusOK)
		h.do("PATCH", "/v1/skus/mug", `{"max_per_reservation":5}`).want(http.StatusOK)
		resume()
		h.wantMug("after the change", 10, false, 2)
	})
	t.Run("after the command", func(t *testing.T) {
		h := newGoods(t)
		resume := h.stall(body, allocator.KindAppendBulkEntry, outcomeEntry)
		h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":null,"max_per_reservation":null}`).want(http.StatusOK)
		h.bulk("", body, jobKey)
		resume()
		h.wantMug("after the retry", 10, false, 0)
	})
}

func TestBulkRetryAfterTheSaleHasStarted(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newGoods(t)
		body := fmt.Sprintf(`{"skus":["mug"],"rules":{"sale_starts_at":"%s"}}`, api.TimeOf(time.Now().Add(time.Minute)))
		h.bulk("", body, jobKey)
		<-time.After(3 * time.Minute)
		h.wantCounts("replay", fates(h.bulk("", body, jobKey)), 1, 0, 0)
	})
}

// TestBulkChangeDuringOutage checks that SKUs are reported as unfinished while a command cannot be applied, both by the
// change and by its undo, and that a much later retry finishes them.
func TestBulkChangeDuringOutage(t *testing.T) {
	for name, kind := range map[string]allocator.Kind{"restock": allocator.KindRestock, "seal": allocator.KindSealKey} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				h := newGoods(t)
				const body = `{"skus":["mug"],"delta":3}`
				duringOutage := func(lost allocator.Kind, path, body string) {
					h.shards.Misbehave(func(p *shardrpc.Proposal) fakeshards.Fault {
						if allocator.CommandKind(p.Command) == lost {
							return fakeshards.LostRequest
						}
						return fakeshards.Fine
					})
					if got := h.bulk(path, body, jobKey); got.Refused != 1 || got.Retryable != 1 {
						t.Errorf("POST /v1/bulk%s during the outage returned %+v, want one retryable SKU", path, got)
					}
					h.shards.Misbehave(nil)
					<-time.After(time.Minute)
					h.shards.Pass(120_000)
				}
				duringOutage(kind, "", body)
				h.wantCounts("retry", fates(h.bulk("", body, jobKey)), 1, 0, 0)
				h.wantMug("after the retry", 13, false, 0)
				duringOutage(allocator.KindAdjust, "/undo", `{"id":"job"}`)
				h.wantCounts("second undo", h.undo(theJob), 1, 0, 0)
				h.wantMug("after the second undo", 10, false, 0)
			})
		})
	}
}

func TestEvictedBulkChange(t *testing.T) {
	h := newGoods(t)
	const body = `{"skus":["mug"],"paused":true}`
	h.bulk("", body, jobKey)
	h.shards.Mu.Lock()
	h.shards.States[allocator.BulkJobShard].Restored(h.shards.Now) // With several anchor shards, this evicts all jobs.
	h.shards.Mu.Unlock()
	h.do("POST", "/v1/bulk", body, jobKey).problem(http.StatusUnprocessableEntity, "idempotency-key-expired")
	problem := h.do("POST", "/v1/bulk/undo", `{"id":"job"}`).problem(http.StatusBadRequest, problems.Invalid)
	if !strings.Contains(problem.Detail, "can no longer be undone") {
		t.Errorf("the undo returned %q, want an explanation that the data was deleted", problem.Detail)
	}
}

func TestBulkChangesFromFormat5(t *testing.T) {
	h := newHarness(t)
	h.keepDiary()
	h.members.cluster.Format = format.Facts
	const restock = `{"skus":["mug"],"delta":3}`
	changes := []api.BulkResult{
		h.bulk("", restock, jobKey),
		h.bulk("", `{"skus":["mug"],"rules":{"max_per_buyer":2}}`),
		h.bulk("", `{"skus":["mug"],"paused":true}`),
	}
	counted := h.bulk("", `{"skus":["demo"],"delta":-1}`, "Idempotency-Key: counted")
	h.wantCounts("retry in format 5", fates(h.bulk("", restock, jobKey)), 0, 1, 0)
	if rules := h.shards.States[allocator.BulkJobShard].Rules(); rules != 0 {
		t.Errorf("a cluster in format 5 uses the rules of format %d", rules)
	}
	h.upgrade()
	h.wantCounts("retry after the upgrade", fates(h.bulk("", restock, jobKey)), 0, 1, 0)
	h.wantMug("before the undos", 13, true, 2)
	for i := range changes {
		h.wantCounts("undo", h.undo(changes[len(changes)-1-i]), 1, 0, 0)
	}
	h.wantMug("after the undos", 10, false, 0)
	h.shards.Pass(60_000)
	h.do("POST", "/v1/skus/demo/count", `{"counted":1000,"booked":999}`, "Idempotency-Key: c").want(http.StatusOK)
	h.wantCounts("undo after a count", h.undo(counted), 0, 0, 1)
}
