package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/console"
	"stockade/shard/shardrpc"
)

var trailSizes = []string{"shoe-7", "shoe-8", "shoe-9", "shoe-9.5"}

// createTrail creates SKUs with ten units each, in the limit group trail. policy has further members of the JSON object.
func (h *harness) createTrail(skus []string, policy string) {
	for _, sku := range skus {
		h.do("PUT", "/v1/skus/"+sku, `{"on_hand":10,"max_per_buyer":2,"limit_group":"trail"`+policy+`}`).wantStatus(http.StatusCreated)
	}
}

// productViewer receives the updates of the Sale page from a cluster without samples.
type productViewer struct {
	h          *harness
	aggregator *console.Aggregator
	state      console.ViewerState
}

func newProductViewer(h *harness) *productViewer {
	return &productViewer{h: h, aggregator: &console.Aggregator{Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nil }}}
}

func (v *productViewer) next(selection console.ProductSelection) *api.Moment {
	v.h.t.Helper()
	m, err := v.aggregator.NextProductUpdate(v.h.t.Context(), v.h.router, selection, &v.state)
	if err != nil {
		v.h.t.Fatal(err)
	}
	return m
}

func expectShownGroup(t *testing.T, m *api.Moment, want []string) {
	t.Helper()
	var got []string
	for i := range m.Group {
		got = append(got, m.Group[i].SKU)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the update shows the group %v, want %v", got, want)
	}
}

func TestConsoleShowsALimitGroupAsOneProduct(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.createTrail(trailSizes, "")
		h.do("POST", "/v1/reservations", `{"sku":"shoe-8","quantity":2,"buyer_id":"ann"}`).wantStatus(http.StatusCreated)
		viewer := newProductViewer(h)
		selection := console.ProductSelection{SKU: "shoe-9"}
		for _, selection := range []console.ProductSelection{{Group: "trail"}, selection} {
			m := viewer.next(selection)
			expectShownGroup(t, m, trailSizes)
			if total := m.SKU; total.SKU != "trail" || total.OnHand != 40 || total.Available != 38 || total.Reserved != 2 {
				t.Errorf("the total for %+v is %+v, want trail with 40 on hand, 38 available and 2 reserved", selection, total)
			}
		}

		h.shards.SetDown(h.shards.Leader(0), true)
		if m := viewer.next(selection); m.SKU != nil || m.Name != trailSizes[0] || m.Uncounted == "" {
			t.Errorf("during an outage, the update has the name %q and the stock %+v, want the same name and no stock", m.Name, m.SKU)
		}
		h.shards.SetDown(h.shards.Leader(0), false)
		time.Sleep(5 * time.Second)
		expectShownGroup(t, viewer.next(selection), trailSizes)

		// The buttons must not change a SKU that has left the group, even while its name is cached.
		h.do("PATCH", "/v1/skus/shoe-7", `{"limit_group":"road"}`).wantStatus(http.StatusOK)
		expectShownGroup(t, viewer.next(selection), trailSizes[1:])
		if m := viewer.next(console.ProductSelection{SKU: "shoe-7"}); m.Group != nil || m.SKU.SKU != "shoe-7" || m.IsGroupUnlisted {
			t.Errorf("the only SKU of a group is shown as %+v, want that SKU", m)
		}
		if m := viewer.next(console.ProductSelection{Group: "unknown"}); m.SKU != nil || m.Uncounted != "" {
			t.Errorf("an unknown group is shown as %+v, want no stock and no outage", m)
		}
	})
}

func TestConsoleShowsOneSKUOfAGroupThatItCannotList(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		var skus []string
		for i := range 101 {
			skus = append(skus, fmt.Sprint("shoe-", i))
		}
		selection := console.ProductSelection{SKU: "shoe-50"}
		h.createTrail(skus[:100], "")
		expectShownGroup(t, newProductViewer(h).next(selection), slices.Sorted(slices.Values(skus[:100])))
		h.createTrail(skus[100:], "")
		if m := newProductViewer(h).next(selection); m.Group != nil || m.SKU.SKU != "shoe-50" || !m.IsGroupUnlisted {
			t.Errorf("a group of 101 SKUs is shown as %s with %d rows, want only shoe-50 and a note", m.SKU.SKU, len(m.Group))
		}
	})
}

func TestConsoleShowsAProductBeforeItsDraw(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.createMinuteDraw("cap", h.shards.Now())
		h.createTrail(trailSizes, fmt.Sprintf(`,"draw_seconds":60,"sale_starts_at":%q`, h.shards.Now().Add(time.Hour).Format(time.RFC3339)))
		viewer := newProductViewer(h)
		if _, err := viewer.aggregator.Draws(t.Context(), h.router); err != nil {
			t.Fatal(err)
		}
		expectShownGroup(t, viewer.next(console.ProductSelection{}), trailSizes)
	})
}

// TestConsoleDoesNotFeatureALargeGroup has a draw for only one SKU of the group.
func TestConsoleDoesNotFeatureALargeGroup(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		for i := range 100 {
			h.createTrail([]string{fmt.Sprint("shoe-", i)}, "")
		}
		h.createTrail([]string{"boot"}, fmt.Sprintf(`,"draw_seconds":60,"sale_starts_at":%q`, h.shards.Now().Format(time.RFC3339)))
		viewer := newProductViewer(h)
		if _, err := viewer.aggregator.Draws(t.Context(), h.router); err != nil {
			t.Fatal(err)
		}
		if m := viewer.next(console.ProductSelection{}); m.Name != "" {
			t.Errorf("the idle Sale page shows %s, want no SKU", m.Name)
		}
	})
}

// stockReadCounter counts the reads of single SKUs, which viewers do not share.
type stockReadCounter struct {
	*router.Router
	reads int
}

func (c *stockReadCounter) Stock(ctx context.Context, sku string, strong bool) (router.Stock, error) {
	c.reads++
	return c.Router.Stock(ctx, sku, strong)
}

func TestViewerOfAGroupReadsItsSKUOnlyOnce(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.createTrail(trailSizes, "")
		viewer := newProductViewer(h)
		counter := &stockReadCounter{Router: h.router}
		for range 3 {
			m, err := viewer.aggregator.NextProductUpdate(t.Context(), counter, console.ProductSelection{SKU: "shoe-8"}, &viewer.state)
			if err != nil {
				t.Fatal(err)
			}
			expectShownGroup(t, m, trailSizes)
		}
		if counter.reads != 1 {
			t.Errorf("three updates read the SKU %d times, want once", counter.reads)
		}

		h.do("PATCH", "/v1/skus/shoe-8", `{"limit_group":"road"}`).wantStatus(http.StatusOK)
		if m := viewer.next(console.ProductSelection{SKU: "shoe-8"}); m.Group != nil || m.Name != "shoe-8" {
			t.Errorf("after shoe-8 has left its group, the update shows %s with %d rows, want only shoe-8", m.Name, len(m.Group))
		}
	})
}

func TestConsoleListsALimitGroup(t *testing.T) {
	h := newHarness(t)
	h.createTrail(trailSizes, "")
	h.do("POST", "/v1/skus/shoe-8/pause", "").wantStatus(http.StatusOK)
	for query, want := range map[string][]string{
		"limit_group=trail": trailSizes, "limit_group=trail&filter=paused": {"shoe-8"}, "limit_group=trail&filter=sold_out": nil,
		"limit_group=trai": nil, "": nil,
	} {
		var list console.GroupList
		h.do("GET", "/console/group?"+query, "").wantStatus(http.StatusOK).decode(&list)
		var got []string
		for i := range list.Data {
			got = append(got, list.Data[i].SKU)
		}
		if !slices.Equal(got, want) || list.Truncated {
			t.Errorf("%q lists %v (truncated: %t), want %v", query, got, list.Truncated, want)
		}
	}
}

func TestUnitsSoldInTotalIncludeShippedUnits(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.createTrail(trailSizes, "")
		h.do("PUT", "/v1/skus/jug", `{"on_hand":10}`).wantStatus(http.StatusCreated)
		for sku, actions := range map[string][]string{"shoe-7": {"confirm", "ship"}, "shoe-8": {"confirm"}, "shoe-9": nil, "jug": {"confirm", "ship"}} {
			var order api.Reservation
			h.do("POST", "/v1/reservations", `{"sku":"`+sku+`","quantity":2,"buyer_id":"buyer-of-`+sku+`"}`).wantStatus(http.StatusCreated).decode(&order)
			for _, action := range actions {
				h.do("POST", "/v1/reservations/"+order.ID+"/"+action, "").wantStatus(http.StatusOK)
			}
		}
		for sku, want := range map[string]int64{"shoe-7": 4, "jug": 2} {
			if got := newProductViewer(h).next(console.ProductSelection{SKU: sku}).SoldInTotal; got != want {
				t.Errorf("the product of %s has sold %d units in total, want %d", sku, got, want)
			}
		}
	})
}
