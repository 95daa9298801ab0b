package console

import (
	"slices"
	"testing"
	"time"

	"stockade/router/api"
)

func TestSizesCompeteTogetherForTheSalePage(t *testing.T) {
	inStock := api.Sums{Available: 5}
	seconds := []clusterSecond{{skus: []api.BusySKU{
		{SKU: "mug", Rate: 4, Sums: inStock},
		{SKU: "plate", Rate: 3, Sums: inStock},
		{SKU: "shoe-7", Rate: 2, Sums: inStock, LimitGroup: "trail"},
		{SKU: "shoe-8", Rate: 3, Sums: inStock, LimitGroup: "trail"},
	}}}
	if got := busiestSKUOfBusiestProduct(seconds); got != "shoe-8" {
		t.Errorf("the Sale page shows the product of %q, want that of shoe-8", got)
	}
}

func TestStateOfGroup(t *testing.T) {
	now := api.TimeOf(time.UnixMilli(1_000_000_000))
	onSale := api.SKU{AsOf: now, Sums: api.Sums{OnHand: 10, Available: 10}}
	soldOut := api.SKU{AsOf: now, Sums: api.Sums{OnHand: 10, Committed: 10}}
	paused, scheduled := onSale, onSale
	paused.Paused = true
	scheduled.SaleStartsAt = now + 300_000
	untracked := api.SKU{AsOf: now, Tracked: new(false), Sums: api.Sums{Available: 1e9}}
	for want, skus := range map[string][]api.SKU{
		"On sale":              {soldOut, paused, scheduled, onSale},
		"Sale starts in 5 min": {soldOut, paused, scheduled},
		"Paused":               {soldOut, paused},
		"Sold out":             {untracked, soldOut, soldOut},
	} {
		if got := describeSaleState(&api.Moment{SKU: totalOfGroup("trail", countedSKUs(skus))}); got != want {
			t.Errorf("the state of the group is %q, want %q", got, want)
		}
	}
}

// TestChartOfGroup follows two sizes with ten units each, which the nodes sample at different times.
func TestChartOfGroup(t *testing.T) {
	left := func(sku string, units int64) api.BusySKU {
		return api.BusySKU{SKU: sku, Sums: api.Sums{Available: units}}
	}
	seconds := []clusterSecond{
		{},
		{skus: []api.BusySKU{left("a", 10)}},
		{skus: []api.BusySKU{left("a", 9)}, mayOmitBusySKUs: true},
		{skus: []api.BusySKU{left("a", 8), left("mug", 99)}},
		{skus: []api.BusySKU{left("b", 6)}},
		{skus: []api.BusySKU{left("b", 5)}},
		{},
		{},
	}
	for i := range seconds {
		seconds[i].At = int64(i)
	}
	measured := map[int64][]api.BusySKU{0: {left("a", 10), left("b", 10)}, 7: {left("a", 7), left("b", 4)}}
	const unknown = -1
	var got []int64
	for _, second := range secondsWithGroupStock([]api.SKU{{SKU: "a"}, {SKU: "b"}}, seconds, measured) {
		if second.Stock == nil {
			got = append(got, unknown)
		} else {
			got = append(got, second.Stock.Available)
		}
	}
	if want := []int64{20, unknown, unknown, 14, 14, 13, unknown, 11}; !slices.Equal(got, want) {
		t.Errorf("the chart has %v available units, want %v", got, want)
	}
}

func TestFeaturedDrawIsTheClosestInTime(t *testing.T) {
	now := api.TimeOf(time.UnixMilli(1_000_000_000))
	draw := func(sku string, startsIn time.Duration) api.SKUSummary {
		start := api.TimeOf(now.Time().Add(startsIn))
		return api.SKUSummary{SKU: sku, Policy: api.Policy{LimitGroup: sku, SaleStartsAt: start, DrawSeconds: 60}}
	}
	draws := []api.SKUSummary{draw("tomorrow", 24*time.Hour), draw("past", -time.Hour), draw("soon", time.Minute), draw("running", -time.Second)}
	for i := range draws {
		got := chooseFeaturedDraw(DrawList{Data: draws[:i+1]}, now)
		if want := draws[i].SKU; got.sku != want || got.isUnfinished != (want != "past") {
			t.Errorf("the featured draw is %+v, want %s", got, want)
		}
	}
}

func TestScheduledDrawIsShownOnceNothingSells(t *testing.T) {
	var agg Aggregator
	agg.draws.featured.Store(&featuredDraw{sku: "shoe", isUnfinished: true, chosenAt: time.Now()})
	mug := []api.BusySKU{{SKU: "mug", Rate: 1, Sums: api.Sums{Available: 5}}}
	for want, busy := range map[string][]api.BusySKU{"mug": mug, "shoe": nil} {
		if got := agg.chooseProduct(&api.Moment{Busy: busy}, []clusterSecond{{skus: mug}}); got != want {
			t.Errorf("with %d busy SKUs, the Sale page shows %q, want %q", len(busy), got, want)
		}
	}
}

// TestForecastOfGroup has a total that falls quickly, because a popular size has just sold out.
func TestForecastOfGroup(t *testing.T) {
	now := api.TimeOf(time.UnixMilli(1_000_000_000))
	size := func(name string, available int64) api.SKU {
		return api.SKU{SKU: name, AsOf: now, Sums: api.Sums{OnHand: 50, Available: available}}
	}
	group := []api.SKU{size("shoe-7", 10), size("shoe-9", 0), size("shoe-13", 40)}
	var seconds []api.Second
	for i := range int64(11) {
		seconds = append(seconds, api.Second{At: i + 1, Stock: &api.Sums{OnHand: 150, Available: 150 - 10*i, Reserved: 10 * i}})
	}
	for want, busy := range map[string][]api.BusySKU{
		"On sale":                  {{SKU: "shoe-7", GoneAt: now + 30_000}, {SKU: "shoe-13"}},
		"Sells out in about 5 min": {{SKU: "shoe-7", GoneAt: now + 30_000}, {SKU: "shoe-13", GoneAt: now + 300_000}},
	} {
		m := &api.Moment{At: now, Group: group, SKU: totalOfGroup("trail", group), Seconds: seconds, Busy: busy}
		if got := describeSaleState(m); got != want {
			t.Errorf("the state of the group is %q, want %q", got, want)
		}
	}
}
