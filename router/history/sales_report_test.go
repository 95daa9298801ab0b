package history

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/testseed"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cover makes a node report that it covers the given periods of shard 0.
func (n *testNode) cover(periods ...Period) {
	r := NewRecorder(Config{ShardCount: 1, Store: n.store})
	r.progress["0"].Covered = periods
	r.publishFlush(time.Now())
	close(r.done) // Queries do not wait for a flush.
}

func (c *testCluster) reader() *Recorder { return NewRecorder(Config{ShardCount: 1, Nodes: c.members}) }

func writeRows(t *testing.T, s *Store, sku string, rows ...Row) {
	t.Helper()
	noError(t, s.WriteBatch(&Batch{Series: []Series{{Key{sku, "0"}, rows}}}, nil))
}

// buildTotals runs up to the given number of transactions that build totals.
func buildTotals(t *testing.T, s *Store, transactions int) {
	t.Helper()
	for range transactions {
		added, err := s.buildSomeTotals(time.Now())
		noError(t, err)
		if !added {
			return
		}
	}
}

// reportedCounts contains the numbers that a report shows.
type reportedCounts struct{ reserved, sold, released, returned, rejected, missed int64 }

func (c reportedCounts) plus(r Row) reportedCounts {
	return reportedCounts{
		c.reserved + r.Reserved, c.sold + r.Sold, c.released + r.Released, c.returned + r.Returned,
		c.rejected + r.Responses[CodeInsufficientStock], c.missed + r.MissedDemand(),
	}
}

// modelShop writes random rows to a cluster, and keeps them in a plain list too.
type modelShop struct {
	*testCluster
	random  *rand.Rand
	covered map[shardrpc.NodeID][]Period
	written []Series // Each has one row.
}

const modelDays = 9

// TestReportsMatchModel compares reports with sums over a list. No node has all rows, rows arrive late, and each node
// has compacted its rows and built its totals to a different extent.
func TestReportsMatchModel(t *testing.T) {
	for seed := range testseed.Seeds(t, 3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				shop := newModelShop(t, seed)
				for range 4 {
					time.Sleep(time.Duration(1+shop.random.IntN(600)) * time.Minute)
					shop.writeRandomRows(150)
					shop.checkSummary()
					for range 12 {
						shop.checkReport(shop.randomPeriod())
					}
				}
			})
		})
	}
}

func newModelShop(t *testing.T, seed uint64) *modelShop {
	shop := &modelShop{testCluster: newTestCluster(t, 3), random: rand.New(rand.NewPCG(seed, 0))}
	first := shop.randomTime(modelDays)
	second := first + shop.random.Int64N(3*secondsPerDay)
	const overlap = 2 * secondsPerMinute
	shop.covered = map[shardrpc.NodeID][]Period{
		"n1": {{0, first + overlap}},
		"n2": {{first, second + overlap}},
		"n3": {{0, first - secondsPerDay}, {second, endOfTime}},
	}
	for id, node := range shop.nodes {
		node.cover(shop.covered[id]...)
		node.store.rowsPerBuild = 10
	}
	return shop
}

// randomTime returns a time in the last days. A third of the times are next to midnight in UTC.
func (m *modelShop) randomTime(days int64) int64 {
	at := time.Now().Unix() - m.random.Int64N(days*secondsPerDay)
	if m.random.IntN(3) == 0 {
		return roundDown(at, secondsPerDay) - m.random.Int64N(2)
	}
	return at
}

func (m *modelShop) randomPeriod() Period {
	switch m.random.IntN(4) {
	case 0: // Recent rows have a resolution of a second.
		from := time.Now().Unix() - m.random.Int64N(secondsPerDay)
		return Period{from, from + 1 + m.random.Int64N(secondsPerDay)}
	case 1: // Whole days in a time zone from UTC-12:00 to UTC+14:00.
		from := roundDown(m.randomTime(modelDays), secondsPerDay) - (m.random.Int64N(105)-48)*15*secondsPerMinute
		return Period{from, from + (1+m.random.Int64N(modelDays))*secondsPerDay}
	case 2:
		to := roundDown(m.randomTime(modelDays), secondsPerMinute)
		return Period{to - 60*secondsPerDay, to}
	}
	from := roundDown(m.randomTime(modelDays), secondsPerMinute)
	return Period{from, from + (1+m.random.Int64N(modelDays*24*60))*secondsPerMinute}
}

func (m *modelShop) writeRandomRows(count int) {
	var added []Series
	for range count {
		units := m.random.Int64N
		key := Key{[]string{"a", "a-1", "ab", "b", "c"}[m.random.IntN(5)], "0"}
		row := Row{Reserved: 1 + units(3), Sold: units(3), Released: units(2), Returned: units(2), OnHandChange: 100 * (units(3) - 1)}
		if m.random.IntN(3) == 0 {
			key.Source = testRouter
			row = Row{Responses: ResponseCounts{codeOK: units(200), CodeInsufficientStock: 1}, OtherMissedDemand: units(2)}
		}
		row.At = m.randomTime(modelDays)
		added = append(added, Series{key, []Row{row}})
	}
	m.written = append(m.written, added...)
	for _, id := range slices.Sorted(maps.Keys(m.nodes)) {
		received := slices.DeleteFunc(slices.Clone(added), func(s Series) bool {
			return !slices.ContainsFunc(m.covered[id], func(p Period) bool { return p.contains(s.Rows[0].At) })
		})
		store := m.nodes[id].store
		noError(m.t, store.WriteBatch(&Batch{Series: received}, nil))
		buildTotals(m.t, store, m.random.IntN(60))
		noError(m.t, store.EnforceRetention(time.Unix(m.randomTime(modelDays), 0)))
	}
}

func (m *modelShop) sumList(period Period) (bySKU map[string]reportedCounts, total reportedCounts) {
	bySKU = make(map[string]reportedCounts)
	for _, s := range m.written {
		if row := s.Rows[0]; period.From <= row.At && row.At < period.To {
			bySKU[s.SKU] = bySKU[s.SKU].plus(row)
			total = total.plus(row)
		}
	}
	return bySKU, total
}

func (m *modelShop) checkSummary() {
	summary, err := m.reader().QuerySummary(m.t.Context())
	noError(m.t, err)
	_, want := m.sumList(summary.Period)
	if got := (reportedCounts{}).plus(summary.Total); got != want || summary.Gaps != nil {
		m.t.Fatalf("the summary is %+v with the gaps %v, want %+v and no gaps", got, summary.Gaps, want)
	}
}

func (m *modelShop) checkReport(period Period) {
	got := make(map[string]reportedCounts)
	for after, more := "", true; more; {
		page, err := m.reader().QuerySales(m.t.Context(), period, after, 1+m.random.IntN(6))
		if err != nil || page.Gaps != nil {
			m.t.Fatalf("the report of %v has the gaps %v (error %v), want none", period, page.Gaps, err)
		}
		for _, sale := range page.Sales {
			for _, row := range sale.IntervalRows {
				got[sale.SKU] = got[sale.SKU].plus(row)
			}
		}
		after, more = page.Next, page.Next != ""
	}
	want, _ := m.sumList(period)
	if !maps.Equal(got, want) {
		m.t.Fatalf("the report of %v is\n%v, want\n%v", period, got, want)
	}
	query := RowQuery{SKU: "a", From: period.From, To: period.To, Step: day}
	timeline, err := m.reader().QueryTimeline(m.t.Context(), query, api.SKU{}, func(int64) error { return nil })
	var sold int64
	for _, row := range timeline.Rows {
		sold += row.Sold
	}
	if err != nil || sold != want["a"].sold {
		m.t.Fatalf("the timeline of %v has %d sold units (error %v), want %d", period, sold, err, want["a"].sold)
	}
}

// TestLongReportReadsDailyTotals counts the rows that a report reads of a SKU that sells every hour.
func TestLongReportReadsDailyTotals(t *testing.T) {
	store := newTestCluster(t, 1).nodes["n1"].store
	end := roundDown(time.Now().Unix(), secondsPerDay) - 5*secondsPerHour
	period := Period{end - 10*secondsPerDay, end}
	for at := period.From; at < period.To; at += secondsPerHour {
		noError(t, store.LoadHour([]Series{{Key{"hat", "0"}, []Row{{At: at, Sold: 1}}}}))
	}
	noError(t, store.FinishLoad(period, 1))
	noError(t, store.view(func(tx *bbolt.Tx) error {
		rows := newScanner(tx, &RowQuery{From: period.From, To: period.To, Step: reportStep(period), SumsOnly: true})
		found, err := rows.read(t.Context(), "hat")
		if sold := totalSales(found["0"]); sold != 240 || rows.rowsRead != 9+24 {
			t.Errorf("read %d rows with %d sold units, want 9 days and 24 hours with 240 units", rows.rowsRead, sold)
		}
		return err
	}))
}

func TestCanceledQueriesStop(t *testing.T) {
	store := newTestCluster(t, 1).nodes["n1"].store
	batch := batchWithSKUs(3)
	noError(t, store.WriteBatch(batch, nil))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for name, q := range map[string]request{
		"timeline":  {Rows: &RowQuery{SKU: batch.Series[0].SKU, To: 60}},
		"report":    {SKUPage: &SKUPageQuery{To: 60, Limit: 9}},
		"summary":   {CatalogTotals: &Period{To: 60}},
		"audit log": {AuditLog: &AuditQuery{Before: AuditCursorAt(1), Limit: 9}},
	} {
		if _, err := store.HandleRequest(ctx, encodeMessage(q)); !errors.Is(err, context.Canceled) {
			t.Errorf("the query for the %s returned %v, want %v", name, err, context.Canceled)
		}
	}
}

// TestSellOutCandidates reserves and releases five units in a past period, and restocks 100 units afterward. The SKU
// sold out only if it had no more than those five.
func TestSellOutCandidates(t *testing.T) {
	c := newTestCluster(t, 1)
	node := c.nodes["n1"]
	at := roundDown(time.Now().Unix(), secondsPerDay) - 10*secondsPerDay
	writeRows(t, node.store, "hat", Row{At: at, Reserved: 5}, Row{At: at + 600, Released: 5}, Row{At: at + week, OnHandChange: 100})
	buildTotals(t, node.store, 10)
	for name, test := range map[string]struct {
		available, coveredUntil int64
		want                    int
	}{
		"sold out":                  {105, endOfTime, 1},
		"one unit was left":         {106, endOfTime, 0},
		"later changes are unknown": {106, at + week, 1},
	} {
		node.cover(Period{0, test.coveredUntil})
		page, err := c.reader().QuerySales(t.Context(), Period{at - week, at + secondsPerDay}, "", 9)
		noError(t, err)
		if got := page.Sales[0].sellOutCandidateQueries(test.available); len(got) != test.want {
			t.Errorf("%s: the candidates are %+v, want %d", name, got, test.want)
		}
	}
}
