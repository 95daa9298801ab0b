package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

// editBeforeCommands raises the version of a SKU just before each of the next commands of a kind, as a busy editor does.
func (h *harness) editBeforeCommands(sku allocator.SKU, kind allocator.Kind, times int) {
	anchor := allocator.AnchorShard(sku, shardCount)
	h.shards.InjectFaults(func(p *shardrpc.Proposal) fakeshards.Fault {
		if p.Shard == anchor && allocator.CommandKind(p.Commands[0]) == kind && times > 0 {
			times--
			_, current := h.shards.Ledgers[anchor].AvailableAndPolicy(sku)
			edit := allocator.PutSKU{SKU: sku, Policy: *current}
			edit.Policy.LowAt++
			h.shards.MustApply(anchor, edit.AppendTo(nil))
		}
		return fakeshards.NoFault
	})
}

func (h *harness) skuDocument(name string) (sku api.SKU) {
	h.t.Helper()
	h.do("GET", "/v1/skus/"+name, "").wantStatus(http.StatusOK).decode(&sku)
	return sku
}

// newUnfinalizedHarness returns a harness whose cluster still uses the format of the previous release.
func newUnfinalizedHarness(t *testing.T) *harness {
	h := newHarnessInFormat(t, format.OldestServed)
	h.members.cluster.Format = format.OldestServed
	return h
}

const endlessEdits = 1 << 30

func TestBulkPauseWinsAgainstEdits(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.editBeforeCommands("mug", allocator.KindSetPaused, endlessEdits)
		pause := h.postBulk("", `{"skus":["mug"],"paused":true}`)
		h.wantCounts("the pause", bulkCounts(pause), 1, 0, 0)
		h.wantMug("after the pause", 10, true, 0)
		h.shards.InjectFaults(nil)
		h.wantCounts("the undo", h.undoBulk(pause), 1, 0, 0)
		h.wantMug("after the undo", 10, false, 0)
	})
}

func TestUndoOfAResumeWinsAgainstEdits(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.do("POST", "/v1/skus/mug/pause", "").wantStatus(http.StatusOK)
		resume := h.postBulk("", `{"skus":["mug"],"paused":false}`)
		h.editBeforeCommands("mug", allocator.KindSetPaused, endlessEdits)
		h.wantCounts("the undo", h.undoBulk(resume), 1, 0, 0)
		h.wantMug("after the undo", 10, true, 0)
	})
}

func TestBulkPauseWinsAgainstEditsBeforeFinalization(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newUnfinalizedHarness(t)
		h.editBeforeCommands("mug", allocator.KindSetPaused, endlessEdits)
		pause := h.postBulk("", `{"all":true,"paused":true}`)
		h.wantCounts("the pause", bulkCounts(pause), 2, 0, 0)
		h.shards.InjectFaults(nil)
		h.wantCounts("the undo", h.undoBulk(pause), 1, 0, 1)
		h.wantMug("after the undo", 10, true, 0)
		for shard, ledger := range h.shards.Ledgers {
			if ledger.Rules() != allocator.Rules12 {
				t.Errorf("shard %d has the rules %d, want those of the previous release", shard, ledger.Rules())
			}
		}
	})
}

func TestOnlyAChangeOfTheScheduleOutlastsManyEdits(t *testing.T) {
	for _, test := range []struct {
		rules   string
		edits   int
		changed int
	}{
		{`"sale_ends_at":"2020-01-01T00:00:00Z"`, 100, 2},
		{`"sale_starts_at":"2999-01-01T00:00:00Z"`, 100, 2},
		{`"sale_ends_at":"2020-01-01T00:00:00Z"`, endlessEdits, 1},
		{`"max_per_reservation":2`, 100, 1},
	} {
		simtime.Test(t, func(t *testing.T) {
			h := newHarness(t)
			h.editBeforeCommands("mug", allocator.KindPutSKU, test.edits)
			result := h.postBulk("", `{"all":true,"rules":{`+test.rules+`}}`)
			h.wantCounts(test.rules, bulkCounts(result), test.changed, 0, 2-test.changed)
		})
	}
}

func TestUndoOfAnOpeningOutlastsManyEdits(t *testing.T) {
	for edits, reverted := range map[int]int{100: 1, endlessEdits: 0} {
		simtime.Test(t, func(t *testing.T) {
			h := newHarness(t)
			h.do("PATCH", "/v1/skus/mug", `{"sale_starts_at":"2999-01-01T00:00:00Z"}`).wantStatus(http.StatusOK)
			mistake := h.postBulk("", `{"skus":["mug"],"rules":{"sale_starts_at":null}}`)
			h.editBeforeCommands("mug", allocator.KindPutSKU, edits)
			h.wantCounts("the undo", h.undoBulk(mistake), reverted, 0, 1-reverted)
		})
	}
}

func TestResumingAllSalesPausesADrawDespiteEdits(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newDrawHarness(t)
		h.do("POST", "/v1/cluster/stop-sales", "").wantStatus(http.StatusOK)
		h.advanceTo(drawEnd + 1)
		h.editBeforeCommands("shoe-41", allocator.KindSetPaused, endlessEdits)
		h.do("POST", "/v1/cluster/resume-sales", "").wantStatus(http.StatusOK)
		if paused := h.listSKUNames("filter=paused"); paused != "shoe-41 shoe-42" {
			t.Errorf("the paused SKUs are %q, want both shoes", paused)
		}
	})
}

func TestSalesStayStoppedUnlessEveryDrawIsPaused(t *testing.T) {
	for name, setFault := range map[string]func(h *harness, isOn bool){
		"a shard is down":           func(h *harness, isOn bool) { h.shards.SetDown(h.shards.Leader(1), isOn) },
		"a shard lacks the pause":   (*harness).holdShardMessages,
		"the pause gets no outcome": (*harness).losePauses,
	} {
		simtime.Test(t, func(t *testing.T) {
			h := newHarness(t)
			sku := skuAnchoredAt(0, "shoe")
			h.do("PUT", "/v1/skus/"+sku, `{"on_hand":5,`+drawFields+`}`).wantStatus(http.StatusCreated)
			h.do("POST", "/v1/cluster/stop-sales", "").wantStatus(http.StatusOK)
			h.advanceTo(drawEnd + 1)
			setFault(h, true)
			for range 2 { // The second attempt may find the SKU paused.
				p := h.do("POST", "/v1/cluster/resume-sales", "").wantProblem(http.StatusServiceUnavailable, "shard-unavailable")
				if h.router.SalesStoppedSince() == 0 || !strings.Contains(p.Detail, "allow interrupted-draw") {
					t.Errorf("%s: the resume returned %q, want sales stopped and the override named", name, p.Detail)
				}
			}
			setFault(h, false)
			var sales api.Sales
			h.do("POST", "/v1/cluster/resume-sales", "").wantStatus(http.StatusOK).decode(&sales)
			if sales.Stopped || !slices.Equal(sales.PausedSKUs, []string{sku}) {
				t.Errorf("%s: the retry returned %+v, want sales resumed and %s named", name, sales, sku)
			}
		})
	}
}

func (h *harness) holdShardMessages(isOn bool) {
	h.shards.Mu.Lock()
	defer h.shards.Mu.Unlock()
	h.shards.HoldShardMessages = isOn
	if !isOn {
		h.shards.DeliverAll()
	}
}

func (h *harness) losePauses(isOn bool) {
	h.shards.InjectFaults(func(p *shardrpc.Proposal) fakeshards.Fault {
		if isOn && allocator.CommandKind(p.Commands[0]) == allocator.KindSetPaused {
			return fakeshards.LostRequest
		}
		return fakeshards.NoFault
	})
}

func TestAllowingInterruptedDrawsResumesSalesDuringAnOutage(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.do("POST", "/v1/cluster/stop-sales", "").wantStatus(http.StatusOK)
		h.shards.SetDown(h.shards.Leader(1), true)
		h.do("POST", "/v1/cluster/resume-sales?allow=interrupted-draw", "").wantStatus(http.StatusOK)
	})
}

func TestUnreadableStockKeepsTheInterruptedDraw(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		path := "/v1/skus/" + skuAnchoredAt(0, "shoe")
		h.do("PUT", path, `{"on_hand":0,`+drawFields+`}`).wantStatus(http.StatusCreated)
		h.do("POST", path+"/pause", "").wantStatus(http.StatusOK)
		h.advanceTo(drawEnd + 1)
		h.shards.SetDown(h.shards.Leader(1), true)
		h.do("POST", path+"/resume", "", newKey(), "X-Timeout-Ms: 500").wantProblem(http.StatusConflict, api.ObjectionInterruptedDraw)
		h.shards.SetDown(h.shards.Leader(1), false)
		h.do("POST", path+"/resume", "").wantStatus(http.StatusOK)
	})
}

// TestPauseWithoutTimesKeepsItsObjection edits a pause of the previous release, which hides when that pause began.
func TestPauseWithoutTimesKeepsItsObjection(t *testing.T) {
	const hour = 3_600_000
	for _, test := range []struct {
		editedAt, resumedAt api.Time
		want                int
	}{
		{drawEnd + hour, drawEnd + 23*hour, http.StatusConflict},
		{drawEnd + hour, drawEnd + 25*hour, http.StatusOK},
		{drawEnd - 1, drawEnd + 25*hour, http.StatusConflict},
	} {
		simtime.Test(t, func(t *testing.T) {
			h := newUnfinalizedHarness(t)
			h.do("PUT", "/v1/skus/shoe", `{"on_hand":5,`+drawFields+`}`).wantStatus(http.StatusCreated)
			h.do("POST", "/v1/skus/shoe/pause", "").wantStatus(http.StatusOK)
			h.advanceTo(test.editedAt)
			h.do("PATCH", "/v1/skus/shoe", `{"low_at":1}`).wantStatus(http.StatusOK)
			h.advanceTo(test.resumedAt)
			h.do("POST", "/v1/skus/shoe/resume", "").wantStatus(test.want)
		})
	}
}

func TestSKUsOfOnePauseShareItsID(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.createSKU("torn", 1)
		h.do("POST", "/v1/skus/torn/pause", "").wantStatus(http.StatusOK)
		pause := h.postBulk("", `{"all":true,"paused":true}`)
		demo, mug, torn := h.skuDocument("demo"), h.skuDocument("mug"), h.skuDocument("torn")
		if mug.PauseID == "" || demo.PauseID != mug.PauseID || torn.PauseID != "" {
			t.Errorf("the pause IDs are %q, %q and %q, want two equal ones and none", demo.PauseID, mug.PauseID, torn.PauseID)
		}
		h.undoBulk(pause)
		if mug := h.skuDocument("mug"); mug.PauseID != "" || mug.PausedAt != 0 {
			t.Errorf("after the undo, the SKU has the pause %q of %s, want none", mug.PauseID, mug.PausedAt)
		}
	})
}
