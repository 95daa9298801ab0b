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
	// sampleDelay is how long after a full second the samples of all nodes are there.
	sampleDelay = 250 * time.Millisecond
	// queryTimeout bounds the questions about the cluster, and again those about a SKU.
	queryTimeout = 600 * time.Millisecond
	// resendSeconds is how many seconds are shown again: the sample of a slow node may come late.
	resendSeconds = 3
	// busiestWindowSeconds is over how many seconds the SKU is chosen that is shown when none is named, so that the
	// choice does not jump.
	busiestWindowSeconds = 15
)

// Router is what a Watch asks of the router.
type Router interface {
	Cluster(ctx context.Context) (api.Cluster, error)
	Operations(v *api.Cluster) api.Operations
	Stock(ctx context.Context, sku string, strong bool) (router.Stock, error)
}

// Watch puts together what all nodes see, while somebody looks. It has no goroutine: who looks first
// in a second asks the nodes, and all others share the answers. It is safe for concurrent use.
type Watch struct {
	Nodes func() map[shardrpc.NodeID]shardrpc.Node
	Own   *Recorder // of a router alone, which no node has; or nil

	mu           sync.Mutex // held while nodes are asked, so that others share the answers
	refreshedAt  int64      // the second that was asked for last
	lastSampleAt map[shardrpc.NodeID]int64
	seconds      []clusterSecond // the oldest first
	cluster      api.Cluster
	operations   api.Operations
}

// clusterSecond is what all processes together saw in one second.
type clusterSecond struct {
	api.Second
	durations Durations
	skus      []api.BusySKU
	partial   bool // At least one node's sample is partial.
}

// Last is what a viewer has seen.
type Last struct {
	At  int64 // the last second; 0: nothing
	SKU string

	stockBySecond map[int64]*api.Sums // of SKU, by second
}

// fillStockGaps adds what the viewer has seen of a SKU to the seconds in which no node has sampled it: they take only the busiest.
func (l *Last) fillStockGaps(m *api.Moment) {
	if l.SKU != m.Name || l.stockBySecond == nil {
		l.stockBySecond = make(map[int64]*api.Sums)
	}
	if m.SKU == nil || len(m.Seconds) == 0 {
		return
	}
	l.stockBySecond[m.Seconds[len(m.Seconds)-1].At] = new(m.SKU.Sums)
	maps.DeleteFunc(l.stockBySecond, func(at int64, _ *api.Sums) bool { return at < m.Seconds[0].At })
	for i := range m.Seconds {
		m.Seconds[i].Stock = cmp.Or(m.Seconds[i].Stock, l.stockBySecond[m.Seconds[i].At])
	}
}

// secondsWithStock gives the seconds with the stock of a SKU.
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

// Next waits until the next second is over, and tells about it. sku is the one to look at; empty:
// the one that sells most.
func (w *Watch) Next(ctx context.Context, r Router, sku string, last *Last) (*api.Moment, error) {
	if last.At != 0 && !sleep.For(ctx, untilNextSecond(sampleDelay)) {
		return nil, ctx.Err()
	}
	m := &api.Moment{At: api.TimeOf(time.Now()), Name: sku, Flows: []api.Moved{}}
	at, seconds := w.refresh(ctx, r, m)
	if sku == "" {
		m.Name = busiestSKU(seconds)
	}
	m.Seconds, m.Busy = secondsWithStock(m.Name, seconds), listBusySKUs(seconds)
	for i := range m.Busy {
		m.Busy[i].GoneAt = forecastSellOutTime(secondsWithStock(m.Busy[i].SKU, seconds), m.At)
	}
	var err error
	if m.Name != "" {
		err = readSelectedSKU(ctx, r, m)
	}
	last.fillStockGaps(m)
	m.Uncounted = explainMissingData(m, err)
	m.Problems = findProblems(m)
	m.State, m.Health = describeSaleState(m, time.Now()), summarizeHealth(m)
	if last.SKU == m.Name { // of another one all seconds are news
		m.Seconds = slices.DeleteFunc(m.Seconds, func(s api.Second) bool { return s.At <= last.At-resendSeconds })
	}
	last.At, last.SKU = at, m.Name
	return m, nil
}

// readSelectedSKU fills in what there is of the SKU that is looked at, if that can be read now.
func readSelectedSKU(ctx context.Context, r Router, m *api.Moment) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if name := allocator.SKU(m.Name); !allocator.ValidSKU(name) {
		return &router.Refusal{Code: allocator.CodeSKUNotFound, SKU: name}
	}
	stock, err := r.Stock(ctx, m.Name, false)
	if err != nil {
		return err
	}
	sku := stock.SKU()
	m.SKU = &sku
	for _, p := range stock.Balance().Pairs {
		m.Flows = append(m.Flows, api.Moved{From: int(p.From), To: int(p.To), Units: int64(p.Received)})
	}
	for _, n := range stock.Waiting {
		m.Waiting += n
	}
	return nil
}

// Busy lists the SKUs that sell, the busiest first.
func (w *Watch) Busy(ctx context.Context, r Router) []api.BusySKU {
	_, seconds := w.refresh(ctx, r, new(api.Moment))
	return listBusySKUs(seconds)
}

// refresh gives the seconds up to the last one, and fills in what is the same for all who look now.
func (w *Watch) refresh(ctx context.Context, r Router, m *api.Moment) (at int64, seconds []clusterSecond) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if now := time.Now().Add(-sampleDelay).Unix(); now > w.refreshedAt {
		w.refreshedAt = now
		var samples sync.WaitGroup
		samples.Go(func() { w.fetchSamples(ctx) }) // a node that hangs must not take the other question's time
		if v, err := r.Cluster(ctx); err == nil {
			w.cluster, w.operations = v, r.Operations(&v)
		}
		samples.Wait()
	}
	m.Cluster, m.Operations = w.cluster, w.operations
	return w.refreshedAt, slices.Clone(w.seconds)
}

// fetchSamples asks all nodes for the samples that are not known yet.
func (w *Watch) fetchSamples(ctx context.Context) {
	type response struct {
		node    shardrpc.NodeID
		samples []Sample
	}
	nodes := w.Nodes()
	responses := make(chan response, len(nodes)+1)
	for id, node := range nodes {
		after := w.lastSampleAt[id]
		go func() {
			text, err := node.Samples(ctx, after)
			a := response{node: id}
			if err == nil {
				_ = json.Unmarshal(text, &a.samples) // of another version: what can be read
			}
			responses <- a
		}()
	}
	if w.Own != nil {
		a := response{}
		_ = json.Unmarshal(w.Own.Since(w.lastSampleAt[""]), &a.samples) // it wrote it itself
		responses <- a
		nodes[""] = nil
	}
	lastSampleAt := make(map[shardrpc.NodeID]int64)
	for range nodes {
		a := <-responses
		lastSampleAt[a.node] = w.lastSampleAt[a.node]
		for i := range a.samples {
			w.addSample(&a.samples[i])
			lastSampleAt[a.node] = max(lastSampleAt[a.node], a.samples[i].At)
		}
	}
	w.lastSampleAt = lastSampleAt
	oldest := time.Now().Add(-History).Unix()
	w.seconds = slices.DeleteFunc(w.seconds, func(s clusterSecond) bool { return s.At < oldest })
}

// addSample adds a sample to its second. Seconds that are shown already are not changed: they are copied.
func (w *Watch) addSample(s *Sample) {
	at, found := slices.BinarySearchFunc(w.seconds, s.At, func(s clusterSecond, at int64) int { return int(s.At - at) })
	if !found {
		w.seconds = slices.Insert(w.seconds, at, clusterSecond{Second: api.Second{At: s.At}})
	}
	sum := &w.seconds[at]
	sum.Reserved += s.Requests.Reserved
	sum.SoldOut += s.Requests.SoldOut
	sum.Refused += s.Requests.Refused
	sum.Failed += s.Requests.Failed
	sum.partial = sum.partial || s.Partial
	durations := make(Durations)
	durations.add(sum.durations)
	durations.add(s.Durations)
	sum.durations, sum.skus = durations, slices.Concat(sum.skus, s.SKUs)
	sum.P50, sum.P99 = float64(durations.Quantile(.5))/1000, float64(durations.Quantile(.99))/1000
}

// busiestSKU is the SKU that was asked for most lately; of one that sells no more, the last.
func busiestSKU(seconds []clusterSecond) (sku string) {
	demand := make(map[string]float64)
	for i := len(seconds) - 1; i >= 0 && (i >= len(seconds)-busiestWindowSeconds || sku == ""); i-- {
		for _, s := range seconds[i].skus {
			if s.Available+s.InTransit == 0 { // people go on asking for it, but what sells says more
				s.Rate = min(s.Rate, 1) / 1e6
			}
			demand[s.SKU] += s.Rate
			if demand[s.SKU] > demand[sku] {
				sku = s.SKU
			}
		}
	}
	return sku
}

// listBusySKUs lists the SKUs of the last seconds, the busiest first.
func listBusySKUs(seconds []clusterSecond) []api.BusySKU {
	all := []api.BusySKU{}
	for i := len(seconds) - 1; i >= max(0, len(seconds)-resendSeconds); i-- {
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

// demandRate is how many units a second were asked for until a sample was taken, the last one of some seconds. The rate that
// is in the sample is for machines: after the first order of a day it says ten a second.
func demandRate(seconds []clusterSecond, last api.BusySKU) float64 {
	units, before := 0.0, int64(-1)
	measured := demandWindowSeconds // in seconds
	for i := range seconds {
		k := slices.IndexFunc(seconds[i].skus, func(k api.BusySKU) bool { return k.SKU == last.SKU })
		if k < 0 {
			continue
		}
		s := &seconds[i].skus[k]
		switch {
		case before >= 0:
			units += float64(max(0, s.Asked-before)) // less than before: a shard has another leader
		case i > 0 && seconds[i-1].partial: // It may have sold earlier, so only the time since this sample counts.
			measured = len(seconds) - 1 - i
		case i > 0: // nobody had asked for it before
			units = min(s.Rate, float64(s.Asked))
		}
		before = s.Asked
	}
	if measured == 0 {
		return min(last.Rate, float64(last.Asked))
	}
	return units / float64(measured)
}
