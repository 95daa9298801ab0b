package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/router/problems"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

// dropBuyers is enough buyers for every shard to be the home of some.
const dropBuyers = 12

// countBuyersWhoGet lets each buyer request two units of a shoe, which is the limit, and returns how many succeed.
func (h *harness) countBuyersWhoGet(sku string) (n int) {
	for i := range dropBuyers {
		buyer := fmt.Sprint("buyer-", i)
		if h.reserveWithKey(buyer, h.purchaseToken(buyer, shoeToken), sku+" "+sku).StatusCode == http.StatusCreated {
			n++
		}
	}
	return n
}

// TestResetAllBuyers resets a limit group while one shard rejects commands, and then retries the request twice.
func TestResetAllBuyers(t *testing.T) {
	h := newDropHarness(t)
	if first, second := h.countBuyersWhoGet("shoe-41"), h.countBuyersWhoGet("shoe-42"); first != dropBuyers || second != 0 {
		t.Fatalf("%d buyers got a first pair and %d a second, want %d and 0", first, second, dropBuyers)
	}
	reset := func() *testResponse { return h.do("DELETE", "/v1/skus/shoe-40/buyers", "", "Idempotency-Key: drop-2") }

	h.shards.InjectFaults(fakeshards.AlwaysFault(fakeshards.Overload))
	reset().wantStatus(http.StatusServiceUnavailable)
	h.shards.InjectFaults(func(p *shardrpc.Proposal) fakeshards.Fault {
		if p.Shard == 1 {
			return fakeshards.Overload
		}
		return fakeshards.NoFault
	})
	reset().wantProblem(http.StatusGatewayTimeout, problems.UnknownOutcome)
	h.shards.InjectFaults(nil)

	h.log.Reset()
	var got api.ResetBuyers
	a := reset().wantStatus(http.StatusOK)
	a.decode(&got)
	if got.LimitGroup != "shoe" || got.EffectiveAt == 0 || a.Header.Get(headerReplayed) != "" {
		t.Errorf("the retry returned %s, want the group, effective_at and no replay", a.body)
	}
	if log := h.log.String(); !strings.Contains(log, "operation=reset_buyers target.sku=shoe-40") || !strings.Contains(log, "limit_group") {
		t.Errorf("the log is %s, want the reset with its SKU and group", log)
	}
	if n := h.countBuyersWhoGet("shoe-42"); n != dropBuyers {
		t.Errorf("%d buyers got units after the reset, want %d", n, dropBuyers)
	}
	if a := reset().wantStatus(http.StatusOK); a.Header.Get(headerReplayed) != "true" || h.countBuyersWhoGet("shoe-41") != 0 {
		t.Error("a late retry reset the counts again, want a replay")
	}
	h.do("DELETE", "/v1/skus/shoe-40/buyers", "", newKey()).wantStatus(http.StatusOK)
	if n := h.countBuyersWhoGet("shoe-41"); n != dropBuyers {
		t.Errorf("%d buyers got units after a reset without a key, want %d", n, dropBuyers)
	}
}

// joinWaitlistOfPoster adds buyers to the waitlist of the SKU poster, and returns their entries.
func (h *harness) joinWaitlistOfPoster(buyers int) (ids []string) {
	for i := range buyers {
		body := fmt.Sprintf(`{"sku":"poster","quantity":1,"buyer_id":"buyer-%d"}`, i)
		ids = append(ids, h.do("POST", "/v1/waitlist", body, newKey()).wantReservation(http.StatusCreated).ID)
	}
	return ids
}

func (h *harness) wantStatusOfAll(ids []string, want api.Status) {
	h.t.Helper()
	for _, id := range ids {
		if got := h.do("GET", "/v1/reservations/"+id, "").wantReservation(http.StatusOK).Status; got != want {
			h.t.Fatalf("reservation %s is %s, want %s", id, got, want)
		}
	}
}

// TestClearWaitlist clears a waitlist that needs several commands, and checks that offers and later entries stay.
func TestClearWaitlist(t *testing.T) {
	suite.Require(t, suite.Slow)
	h := newHarness(t)
	h.createSKU("poster", 0)
	entries := h.joinWaitlistOfPoster(520)
	h.do("POST", "/v1/skus/poster/restock", `{"quantity":1}`, "Idempotency-Key: k").wantStatus(http.StatusOK)
	clearList := func() *testResponse { return h.do("DELETE", "/v1/skus/poster/waitlist", "", "Idempotency-Key: drop-2") }

	commands := h.shards.AppliedCommandCount()
	var got api.ClearedWaitlist
	clearList().wantStatus(http.StatusOK).decode(&got)
	commands = h.shards.AppliedCommandCount() - commands
	if got.Canceled != int64(len(entries)-1) || got.EffectiveAt == 0 || commands < 2 {
		t.Errorf("got %+v after %d commands, want %d canceled entries, effective_at and several commands", got, commands, len(entries)-1)
	}
	if log := h.log.String(); !strings.Contains(log, "operation=clear_waitlist target.sku=poster") {
		t.Errorf("the log is %s, want the cleared waitlist", log)
	}
	h.wantStatusOfAll(entries[:1], api.StatusReserved)
	h.wantStatusOfAll(entries[1:], api.StatusCanceled)

	later := h.joinWaitlistOfPoster(1)
	if a := clearList().wantStatus(http.StatusOK); a.Header.Get(headerReplayed) != "true" {
		t.Errorf("a retry returned %s, want a replay", a.body)
	}
	h.wantStatusOfAll(later, api.StatusWaiting)
	h.do("DELETE", "/v1/skus/missing/waitlist", "", newKey()).wantProblem(http.StatusNotFound, "sku-not-found")
}

// TestClearWaitlistReportsPendingShards holds back the messages that cancel the entries of other shards.
func TestClearWaitlistReportsPendingShards(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.createSKU("poster", 0)
		entries := h.joinWaitlistOfPoster(dropBuyers)
		h.shards.HoldShardMessages = true
		var got api.ClearedWaitlist
		h.do("DELETE", "/v1/skus/poster/waitlist", "", "X-Timeout-Ms: 700", newKey()).wantStatus(http.StatusOK).decode(&got)
		anchor := int(allocator.AnchorShard("poster", shardCount))
		if want := slices.Delete([]int{0, 1, 2}, anchor, anchor+1); !slices.Equal(got.PendingShards, want) || got.EffectiveAt != 0 {
			t.Errorf("got %+v, want the pending shards %v and no effective_at", got, want)
		}
		h.shards.Mu.Lock()
		h.shards.DeliverAll()
		h.shards.Mu.Unlock()
		h.wantStatusOfAll(entries, api.StatusCanceled)
	})
}
