package console

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

const (
	// sampleCollectionDelay is how long after a full second all nodes are expected to have taken their samples.
	sampleCollectionDelay = 250 * time.Millisecond
	// queryTimeout limits the queries for the samples and the cluster's status, and separately the read of the
	// selected SKU.
	queryTimeout = 600 * time.Millisecond
	// lateSampleToleranceSeconds is the number of past seconds that each update repeats, because the sample of a slow
	// node may be late. The list of busy SKUs and the forecast tolerate the same delay.
	lateSampleToleranceSeconds = 3
	// busiestWindowSeconds is the period over which the busiest SKU is determined, when the viewer has not selected
	// one. It keeps the choice from changing every second.
	busiestWindowSeconds = 15
)

// Router contains the methods of the router that an Aggregator uses.
type Router interface {
	Cluster(ctx context.Context) (api.Cluster, error)
	PendingOperations(v *api.Cluster) api.Operations
	Stock(ctx context.Context, sku string, strong bool) (router.Stock, error)
}

// Aggregator combines the samples of all nodes into updates for the console. It has no background goroutine. The
// first viewer in each second queries the nodes, and the other viewers share the result. It is safe for concurrent
// use.
type Aggregator struct {
	Nodes func() map[shardrpc.NodeID]shardrpc.Node
	// LocalRecorder is the recorder of a standalone router. It provides the router's samples even if no node has
	// accepted them. It is nil on a node.
	LocalRecorder *Recorder

	draws  drawCache
	groups groupReaders

	// mu stays locked while the nodes are queried, so that concurrent viewers wait for the result.
	mu           sync.Mutex
	refreshedAt  int64 // The Unix second of the last refresh.
	lastSampleAt map[shardrpc.NodeID]int64
	seconds      []clusterSecond // The oldest is first.
	cluster      api.Cluster
	operations   api.Operations
}

// clusterSecond is the sum of the samples of all processes for one second.
type clusterSecond struct {
	api.Second
	durations       LatencyHistogram
	skus            []api.BusySKU
	mayOmitBusySKUs bool     // At least one node's sample is partial.
	routers         []string // The standalone routers whose samples are included.
	changedAt       int64    // The Unix second of the last refresh that added a sample.
}

// ViewerState records the updates that one viewer has received. The zero value is a viewer that has received none.
type ViewerState struct {
	LastUpdateAt int64  // The Unix second of the last update.
	SKU          string // The SKU that the last update showed.

	stockBySecond map[int64]*api.Sums // The stock levels of SKU in the earlier updates.
	groupSKUs     []string            // The SKUs of the limit group that the viewer sees, if any.
	groupName     string              // The name of that group. It is valid only with groupSKUs.
}

// follow records what an update shows, and reports whether the last update showed the same SKU or the same SKUs.
func (v *ViewerState) follow(m *api.Moment) (isSame bool) {
	var groupSKUs []string
	for i := range m.Group {
		groupSKUs = append(groupSKUs, m.Group[i].SKU)
	}
	if m.Group != nil {
		v.groupName = m.SKU.SKU
	}
	if m.SKU == nil && v.SKU == m.Name { // A failed read says nothing about the group.
		groupSKUs = v.groupSKUs
	}
	isSame = v.SKU == m.Name && slices.Equal(v.groupSKUs, groupSKUs)
	if !isSame {
		v.stockBySecond = nil
	}
	v.SKU = m.Name
	v.groupSKUs = groupSKUs
	return isSame
}

// fillStockGaps fills the seconds in which no node sampled the selected SKU with the levels from the viewer's
// earlier updates. Such gaps occur because nodes sample only their busiest SKUs.
func (v *ViewerState) fillStockGaps(m *api.Moment) {
	if v.stockBySecond == nil {
		v.stockBySecond = make(map[int64]*api.Sums)
	}
	if m.SKU == nil || len(m.Seconds) == 0 {
		return
	}
	v.stockBySecond[m.Seconds[len(m.Seconds)-1].At] = new(m.SKU.Sums)
	maps.DeleteFunc(v.stockBySecond, func(at int64, _ *api.Sums) bool { return at < m.Seconds[0].At })
	for i := range m.Seconds {
		m.Seconds[i].Stock = cmp.Or(m.Seconds[i].Stock, v.stockBySecond[m.Seconds[i].At])
	}
}

// firstSecondToSend returns the second at which the viewer's next update begins. An update has no gaps, because
// "stockade top" replaces all its seconds from that one on.
func (v *ViewerState) firstSecondToSend(seconds []clusterSecond) int64 {
	first := v.LastUpdateAt - lateSampleToleranceSeconds + 1
	if i := slices.IndexFunc(seconds, func(s clusterSecond) bool { return s.changedAt > v.LastUpdateAt }); i >= 0 {
		return min(first, seconds[i].At)
	}
	return first
}

// carryStockForward gives each second without stock levels those of the second before it. Nodes stop sampling a SKU
// when its demand ends, which would leave the chart blank from then on.
func carryStockForward(seconds []api.Second) {
	for i := 1; i < len(seconds); i++ {
		seconds[i].Stock = cmp.Or(seconds[i].Stock, seconds[i-1].Stock)
	}
}

// secondsWithStock converts the seconds to their API form, with the stock levels of one SKU where it was sampled.
func secondsWithStock(sku string, seconds []clusterSecond) []api.Second {
	all := make([]api.Second, len(seconds))
	for i := range seconds {
		all[i] = seconds[i].Second
		if k := slices.IndexFunc(seconds[i].skus, func(k api.BusySKU) bool { return k.SKU == sku }); k >= 0 {
			all[i].Stock = &seconds[i].skus[k].Sums
		}
	}
	return all
}

// NextUpdate waits for the next second's samples, and returns an update for a viewer. The first update is returned
// immediately. The update shows the given SKU, or the busiest SKU if sku is empty.
func (agg *Aggregator) NextUpdate(ctx context.Context, r Router, sku string, viewer *ViewerState) (*api.Moment, error) {
	return agg.nextUpdate(ctx, r, viewer, func(m *api.Moment, sampled sampledSeconds) error {
		return showSKU(ctx, r, cmp.Or(sku, busiestSKU(sampled.seconds)), m, sampled.seconds)
	})
}

// sampledSeconds contains the retained seconds, and the Unix second at which they were last refreshed.
type sampledSeconds struct {
	at      int64
	seconds []clusterSecond
}

// nextUpdate implements NextUpdate. show adds the selected stock and the seconds to the update, and returns the error of
// its reads.
func (agg *Aggregator) nextUpdate(
	ctx context.Context, r Router, viewer *ViewerState, show func(*api.Moment, sampledSeconds) error,
) (*api.Moment, error) {
	if viewer.LastUpdateAt != 0 && !sleep.For(ctx, untilNextSecond(sampleCollectionDelay)) {
		return nil, ctx.Err()
	}
	m := &api.Moment{At: api.TimeOf(time.Now()), Flows: []api.Moved{}}
	at, seconds := agg.refresh(ctx, r, m)
	m.Busy = listBusySKUs(seconds)
	for i := range m.Busy {
		if api.IsTracked(m.Busy[i].Tracked) && !m.Busy[i].Drawing {
			m.Busy[i].GoneAt = forecastSellOutTime(secondsWithStock(m.Busy[i].SKU, seconds), m.At)
		}
	}
	err := show(m, sampledSeconds{at, seconds})
	isSameSelection := viewer.follow(m)
	if m.Group == nil {
		viewer.fillStockGaps(m)
	}
	m.Uncounted = explainUncountedSales(m, err)
	m.Problems = findProblems(m)
	m.State = describeSaleState(m)
	m.Health = summarizeHealth(m)
	if m.SKU != nil { // This comes last, because the forecast must use only measured levels.
		carryStockForward(m.Seconds)
	}
	if isSameSelection { // Otherwise, the viewer needs all seconds again.
		first := viewer.firstSecondToSend(seconds)
		m.Seconds = slices.DeleteFunc(m.Seconds, func(s api.Second) bool { return s.At < first })
	}
	viewer.LastUpdateAt = at
	return m, nil
}

// showSKU adds a SKU to an update, unless its name is empty.
func showSKU(ctx context.Context, r Router, sku string, m *api.Moment, seconds []clusterSecond) error {
	m.Name = sku
	m.Seconds = secondsWithStock(sku, seconds)
	if sku == "" {
		return nil
	}
	return readSelectedSKU(ctx, r, m)
}

// readSelectedSKU adds the current stock, transfers and wait queue length of the SKU m.Name to the update.
func readSelectedSKU(ctx context.Context, r Router, m *api.Moment) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if name := allocator.SKU(m.Name); !allocator.ValidSKU(name) {
		return &router.Rejection{Code: allocator.CodeSKUNotFound, SKU: name}
	}
	stock, err := r.Stock(ctx, m.Name, false)
	if err != nil {
		return err
	}
	sku := stock.Document()
	m.SKU = &sku
	m.SoldInTotal = stock.SoldUnits()
	m.Flows = addFlows(m.Flows, &stock)
	for _, n := range stock.WaitQueueLengths {
		m.Waiting += n
	}
	return nil
}

// BusySKUs returns the SKUs that are in demand, the busiest first.
func (agg *Aggregator) BusySKUs(ctx context.Context, r Router) []api.BusySKU {
	_, seconds := agg.refresh(ctx, r, new(api.Moment))
	return listBusySKUs(seconds)
}

// refresh queries the nodes, unless that has happened in this second already. It copies the cluster's status to m,
// and returns the time of the last refresh and all retained seconds.
func (agg *Aggregator) refresh(ctx context.Context, r Router, m *api.Moment) (at int64, seconds []clusterSecond) {
	agg.mu.Lock()
	defer agg.mu.Unlock()
	// Other viewers share the result, and would see the nodes as down if this viewer's disconnect canceled the queries.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), queryTimeout)
	defer cancel()
	if now := time.Now().Add(-sampleCollectionDelay).Unix(); now > agg.refreshedAt {
		agg.refreshedAt = now
		var samples sync.WaitGroup
		// This runs concurrently, so that a node that hangs does not use up the timeout of the status query.
		samples.Go(func() { agg.fetchSamples(ctx) })
		if v, err := r.Cluster(ctx); err == nil {
			agg.cluster = v
			agg.operations = r.PendingOperations(&v)
		}
		samples.Wait()
	}
	m.Cluster = agg.cluster
	m.Operations = agg.operations
	return agg.refreshedAt, slices.Clone(agg.seconds)
}

// fetchSamples requests the new samples from all nodes and adds them to agg.seconds. It drops the expired seconds.
// The caller holds mu.
func (agg *Aggregator) fetchSamples(ctx context.Context) {
	type response struct {
		node    shardrpc.NodeID
		samples []Sample
	}
	nodes := agg.Nodes()
	responses := make(chan response, len(nodes)+1)
	for id, node := range nodes {
		after := agg.lastSampleAt[id]
		go func() {
			text, err := node.ReadConsoleSamples(ctx, after)
			a := response{node: id}
			if err == nil {
				_ = json.Unmarshal(text, &a.samples) // From a node of another version, use the fields that can be decoded.
			}
			responses <- a
		}()
	}
	if agg.LocalRecorder != nil {
		a := response{}
		// This process has just encoded the samples, so decoding cannot fail.
		_ = json.Unmarshal(agg.LocalRecorder.SamplesSince(agg.lastSampleAt[""]), &a.samples)
		responses <- a
		nodes[""] = nil
	}
	lastSampleAt := make(map[shardrpc.NodeID]int64)
	for range nodes {
		a := <-responses
		lastSampleAt[a.node] = agg.lastSampleAt[a.node]
		for i := range a.samples {
			agg.addSample(&a.samples[i])
			lastSampleAt[a.node] = max(lastSampleAt[a.node], a.samples[i].At)
		}
	}
	agg.lastSampleAt = lastSampleAt
	oldest := time.Now().Add(-SampleRetention).Unix()
	agg.seconds = slices.DeleteFunc(agg.seconds, func(s clusterSecond) bool { return s.At < oldest })
}

// addSample adds a sample to the sum for its second. It replaces the histogram and the SKU list instead of
// modifying them, because viewers may still be reading them.
func (agg *Aggregator) addSample(s *Sample) {
	for i := range s.RouterSamples {
		agg.addSample(&s.RouterSamples[i])
	}
	at, found := slices.BinarySearchFunc(agg.seconds, s.At, func(s clusterSecond, at int64) int { return int(s.At - at) })
	if !found {
		agg.seconds = slices.Insert(agg.seconds, at, clusterSecond{Second: api.Second{At: s.At}})
	}
	sum := &agg.seconds[at]
	if !sum.claim(s) {
		return
	}
	sum.changedAt = agg.refreshedAt
	sum.Reserved += s.Requests.Reserved
	sum.SoldOut += s.Requests.SoldOut
	sum.Refused += s.Requests.Rejected
	sum.Failed += s.Requests.Failed
	sum.mayOmitBusySKUs = sum.mayOmitBusySKUs || s.Partial
	durations := make(LatencyHistogram)
	durations.add(sum.durations)
	durations.add(s.Durations)
	sum.durations = durations
	sum.skus = slices.Concat(sum.skus, s.SKUs)
	sum.P50 = float64(durations.Quantile(.5)) / 1000
	sum.P99 = float64(durations.Quantile(.99)) / 1000
}

// busiestSKU returns the first SKU of rankByDemand, or an empty string.
func busiestSKU(seconds []clusterSecond) string {
	if ranking := rankByDemand(seconds); len(ranking) > 0 {
		return ranking[0].sku
	}
	return ""
}

// skuDemand is the recent demand for a SKU.
type skuDemand struct {
	sku, group string
	demand     float64
}

// rankByDemand returns the SKUs with demand in the last busiestWindowSeconds, the busiest first. If there was no demand,
// it returns the SKUs that were in demand most recently.
func rankByDemand(seconds []clusterSecond) []skuDemand {
	bySKU := make(map[string]skuDemand)
	for i := len(seconds) - 1; i >= 0 && (i >= len(seconds)-busiestWindowSeconds || len(bySKU) == 0); i-- {
		for _, s := range seconds[i].skus {
			// A sold-out SKU still gets requests, but ranks below the SKUs that are selling. So does an untracked
			// SKU, because postage would otherwise outrank every product.
			if s.Available+s.InTransit == 0 || !api.IsTracked(s.Tracked) {
				s.Rate = min(s.Rate, 1) / 1e6
			}
			if s.Rate > 0 {
				bySKU[s.SKU] = skuDemand{sku: s.SKU, group: s.LimitGroup, demand: bySKU[s.SKU].demand + s.Rate}
			}
		}
	}
	return slices.SortedFunc(maps.Values(bySKU), func(a, b skuDemand) int {
		return cmp.Or(cmp.Compare(b.demand, a.demand), cmp.Compare(a.sku, b.sku))
	})
}

// listBusySKUs returns the SKUs that were sampled in the last lateSampleToleranceSeconds, the busiest first.
func listBusySKUs(seconds []clusterSecond) []api.BusySKU {
	all := []api.BusySKU{}
	for i := len(seconds) - 1; i >= max(0, len(seconds)-lateSampleToleranceSeconds); i-- {
		for _, s := range seconds[i].skus {
			if !slices.ContainsFunc(all, func(b api.BusySKU) bool { return b.SKU == s.SKU }) {
				s.Rate = demandRate(seconds[max(0, i-demandWindowSeconds):i+1], s)
				all = append(all, s)
			}
		}
	}
	slices.SortFunc(all, compareByRate)
	return all
}

// demandRate returns the average number of units requested per second for a SKU. last is the SKU's sample in the
// last of the seconds.
//
// The rate in a sample is meant for rebalancing, and reacts too quickly for display. For example, it reports ten
// units per second after a single order.
func demandRate(seconds []clusterSecond, last api.BusySKU) float64 {
	units := 0.0
	before := int64(-1)             // The SKU's total of requested units in its previous sample, if there is one.
	measured := demandWindowSeconds // The number of seconds that units covers.
	for i := range seconds {
		k := slices.IndexFunc(seconds[i].skus, func(k api.BusySKU) bool { return k.SKU == last.SKU })
		if k < 0 {
			continue
		}
		s := &seconds[i].skus[k]
		switch {
		case before >= 0:
			units += float64(max(0, s.Asked-before)) // The total decreases when a shard changes its leader.
		case i > 0 && seconds[i-1].mayOmitBusySKUs: // It may have sold earlier, so only the time since this sample counts.
			measured = len(seconds) - 1 - i
		case i > 0: // The SKU had no demand before this sample.
			units = min(s.Rate, float64(s.Asked))
		}
		before = s.Asked
	}
	if measured == 0 {
		return min(last.Rate, float64(last.Asked))
	}
	return units / float64(measured)
}
