package e2e

// This part of the month test compares the figures with the books.

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/xuri/excelize/v2"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/httpapi/xlsx"
	"stockade/tests/harness/apitest"
)

// monthFigures contains the figures that the sales report and the history share.
type monthFigures struct{ reserved, sold, released, returned, missedDemand monthUnits }

func newMonthFigures() monthFigures {
	return monthFigures{monthUnits{}, monthUnits{}, monthUnits{}, monthUnits{}, monthUnits{}}
}

func (f monthFigures) addSale(sale *api.SKUSale) {
	f.reserved.add(monthUnits{sale.SKU: sale.Held}, 1)
	f.sold.add(monthUnits{sale.SKU: sale.Sold}, 1)
	f.released.add(monthUnits{sale.SKU: sale.Freed}, 1)
	f.returned.add(monthUnits{sale.SKU: sale.Returned}, 1)
	f.missedDemand.add(monthUnits{monthProductOf(sale.SKU): sale.MissedDemand}, 1)
}

func (f monthFigures) compareWith(day *monthDay) error {
	return errors.Join(
		compareMonthUnits("reserved", f.reserved, day.reserved), compareMonthUnits("sold", f.sold, day.sold),
		compareMonthUnits("released", f.released, day.released), compareMonthUnits("returned", f.returned, day.returned),
		compareMonthUnits("missed demand", f.missedDemand, day.missedDemand))
}

func compareMonthUnits(figure string, got, want monthUnits) error {
	if maps.Equal(got, want) {
		return nil
	}
	return fmt.Errorf("%s: %v more than in the books, and %v fewer", figure, got.minus(want), want.minus(got))
}

func (d *monthDay) query() string {
	return "?since=" + api.TimeOf(d.since).String() + "&until=" + api.TimeOf(d.until).String()
}

// sumOfDays returns the counted figures of several consecutive days.
func sumOfDays(days []*monthDay) *monthDay {
	var books monthBooks
	books.openDay(days[0].since)
	sum := books.today()
	for _, day := range days {
		sum.until = day.until
		sum.reserved.add(day.reserved, 1)
		sum.sold.add(day.sold, 1)
		sum.released.add(day.released, 1)
		sum.returned.add(day.returned, 1)
		sum.missedDemand.add(day.missedDemand, 1)
		sum.rejectedForStock += day.rejectedForStock
		sum.rejectedOtherwise += day.rejectedOtherwise
		maps.Copy(sum.soldOut, day.soldOut)
	}
	sum.closingLevels = days[len(days)-1].closingLevels
	return sum
}

func (s *monthShop) checkAllFigures(tables monthTables, activeShards int) {
	month := sumOfDays(s.days)
	// The nodes exchange the last counts of rejections in the background.
	await.Eventually(s.t, "the report of the month matches the books", func() error { return s.compareReport(month, activeShards) })
	for _, day := range append(slices.Clone(s.days), month) {
		if err := s.compareReport(day, activeShards); err != nil {
			s.t.Errorf("the report from %v until %v:\n%v", day.since, day.until, err)
		}
		if err := s.compareHistory(day); err != nil {
			s.t.Errorf("the history from %v until %v:\n%v", day.since, day.until, err)
		}
	}
	s.checkWorkbook(month)
	await.Eventually(s.t, "the PostgreSQL tables match the books", func() error { return s.compareTables(tables) })
}

func (s *monthShop) compareReport(day *monthDay, activeShards int) error {
	var report api.SalesPage
	s.get("/v1/sales"+day.query(), &report)
	var errs []error
	if len(report.Gaps)+len(report.Silent) > 0 {
		errs = append(errs, fmt.Errorf("the report lacks the periods %v and the nodes %v", report.Gaps, report.Silent))
	}
	figures := newMonthFigures()
	var forStock, otherwise int64
	for i := range report.Data {
		sale := &report.Data[i]
		figures.addSale(sale)
		forStock += sale.RefusedGone
		otherwise += sale.RefusedOther
		// Several shards can miss a short sellout.
		if got, want := sale.SoldOutAt != 0, day.soldOut[sale.SKU]; got != want && (got || activeShards == 1) {
			errs = append(errs, fmt.Errorf("%s has sold out: %v, want %v", sale.SKU, got, want))
		}
	}
	if forStock != day.rejectedForStock || otherwise != day.rejectedOtherwise {
		errs = append(errs, fmt.Errorf("the rejections are %d for lack of stock and %d others, want %d and %d",
			forStock, otherwise, day.rejectedForStock, day.rejectedOtherwise))
	}
	return errors.Join(errors.Join(errs...), figures.compareWith(day))
}

func (s *monthShop) compareHistory(day *monthDay) error {
	var errs []error
	figures := newMonthFigures()
	for _, sku := range append(s.trackedSKUs(), monthPostage, monthBundle) {
		var history api.History
		s.get("/v1/skus/"+sku+"/history"+day.query(), &history)
		for _, r := range history.Data {
			figures.addSale(&api.SKUSale{SKU: sku, Held: r.Held, Sold: r.Sold, Freed: r.Freed, Returned: r.Returned, MissedDemand: r.MissedDemand})
		}
		want, isTracked := day.closingLevels[sku]
		rows := slices.Concat(history.Data, history.StockChanges)
		if !isTracked || len(rows) == 0 {
			continue
		}
		last := slices.MaxFunc(rows, func(a, b api.HistoryRow) int { return a.At.Time().Compare(b.At.Time()) })
		if got := (monthLevels{last.OnHand, last.Available, last.Reserved, last.Committed}); got != want {
			errs = append(errs, fmt.Errorf("the closing levels of %s are %+v, want %+v", sku, got, want))
		}
	}
	return errors.Join(errors.Join(errs...), figures.compareWith(day))
}

func (s *monthShop) open(path, mediaType string) *http.Response {
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+s.node.Ops+path, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("Accept", mediaType)
	response, err := apitest.PatientClient.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	return response
}

func (s *monthShop) checkWorkbook(period *monthDay) {
	response := s.open("/v1/sales"+period.query()+"&time_zone="+monthZone, xlsx.MediaType)
	defer response.Body.Close()
	book, err := excelize.OpenReader(response.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	rows, _ := book.GetRows(book.GetSheetName(0)) // An error leaves the rows empty.
	for heading, want := range map[string]monthUnits{"Units sold": period.sold, "Released": period.released, "Returned": period.returned} {
		got := monthUnits{}
		for _, row := range rows[1:] {
			units, _ := strconv.ParseInt(row[slices.Index(rows[0], heading)], 10, 64) // An error leaves zero.
			got.add(monthUnits{row[0]: units}, 1)
		}
		if err := compareMonthUnits(heading, got, want); err != nil {
			s.t.Errorf("the workbook: %v", err)
		}
	}
	zone, _ := time.LoadLocation(monthZone) // The test embeds the time zones.
	want := []string{period.since.In(zone).Format(time.DateTime), period.until.In(zone).Format(time.DateTime)}
	if got, _ := book.GetRows(book.GetSheetName(1)); len(got) != 2 || !slices.Equal(got[1], want) {
		s.t.Errorf("the workbook's second sheet is %q, want the period %q", got, want)
	}
}

// readConsole returns the first update of the console's stream for a SKU.
func (s *monthShop) readConsole(sku string) (update api.Moment) {
	response := s.open("/console/stream?sku="+sku, "text/event-stream")
	defer response.Body.Close()
	for lines := bufio.NewReader(response.Body); ; {
		line, err := lines.ReadBytes('\n')
		data, isUpdate := bytes.CutPrefix(line, []byte("data:"))
		if isUpdate {
			err = json.Unmarshal(data, &update)
		}
		if err != nil {
			s.t.Fatalf("read the console's stream: %v", err)
		}
		if isUpdate {
			return update
		}
	}
}

// checkConsole checks the stock, the busy SKUs and the summary of the Sale page. It sends requests, so the day must be open.
func (s *monthShop) checkConsole() {
	for _, sku := range monthComponents.skus() {
		s.count(sku, 500)
	}
	await.Eventually(s.t, "the console lists the available bundles", func() error {
		if order := s.reserve(api.Line{SKU: monthBundle, Quantity: 1}); order != nil { // Only SKUs in demand are listed.
			s.cancel(order)
		}
		busy := s.readConsole(monthBundle).Busy
		want := s.levels(monthBundle)
		if !slices.ContainsFunc(busy, func(b api.BusySKU) bool { return b.SKU == monthBundle && monthLevelsOf(&b.Sums) == want }) {
			return fmt.Errorf("the busy SKUs are %+v, want the bundle with %+v", busy, want)
		}
		return nil
	})
	s.waitForAllLevels()
	for _, sku := range append(s.trackedSKUs(), monthBundle) {
		await.Eventually(s.t, "the console shows the stock of "+sku, func() error {
			if got, want := s.readConsole(sku).SKU, s.levels(sku); got == nil || monthLevelsOf(&got.Sums) != want {
				return fmt.Errorf("the SKU is %+v, want %+v", got, want)
			}
			return nil
		})
	}
	await.Eventually(s.t, "the console's summary matches the books", func() error {
		var summary api.SalesSummary
		s.get("/v1/sales/summary", &summary)
		isEarlier := func(day *monthDay) bool { return day != s.today() && day.until.Before(summary.Since.Time()) }
		books := sumOfDays(slices.DeleteFunc(slices.Clone(s.days), isEarlier))
		want := monthUnits{}
		for figure, units := range map[string]monthUnits{"sold": books.sold, "missed demand": books.missedDemand} {
			for _, n := range units {
				want[figure] += n
			}
		}
		got := monthUnits{}
		got.add(monthUnits{"sold": summary.Sold, "missed demand": summary.MissedDemand}, 1)
		return compareMonthUnits("the summary", got, want)
	})
}

// monthTables is the exporter's database.
type monthTables struct{ url string }

// expect runs a query that returns names and numbers, and compares the numbers other than zero.
func (m monthTables) expect(ctx context.Context, query string, want monthUnits) error {
	conn, err := pgx.Connect(ctx, m.url)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	got := monthUnits{}
	var name string
	var number int64
	rows, _ := conn.Query(ctx, query) // ForEachRow returns the query's error.
	_, err = pgx.ForEachRow(rows, []any{&name, &number}, func() error {
		got.add(monthUnits{name: number}, 1)
		return nil
	})
	return errors.Join(err, compareMonthUnits(query, got, want))
}

var missingChangesQuery = regexp.MustCompile("(?s)### List the missing changes.*?```sql\n(.*?);\n```")

func (s *monthShop) compareTables(tables monthTables) error {
	var days []string
	movements := monthUnits{}
	for i, day := range s.days {
		days = append(days, fmt.Sprintf("(%d, to_timestamp(%d), to_timestamp(%d))", i, day.since.Unix(), day.until.Unix()))
		byType := map[string]monthUnits{"sold": day.sold, "returned": day.returned}
		maps.Copy(byType, day.movements)
		for kind, units := range byType {
			for sku, n := range units {
				movements[fmt.Sprintf("day %d %s %s", i, kind, sku)] = n
			}
		}
	}
	onHand, unshipped := monthUnits{}, monthUnits{}
	for sku := range s.stock {
		onHand.add(monthUnits{sku: s.levels(sku).OnHand}, 1)
	}
	for _, order := range s.orders {
		for sku, n := range order.unshipped {
			unshipped[order.id+" "+sku] = n
		}
	}
	listQuery := missingChangesQuery.FindStringSubmatch(testfile.Read(s.t, "../../docs/selling/postgresql.md"))[1]
	ctx := s.t.Context()
	return errors.Join(
		tables.expect(ctx, `SELECT concat_ws(' ', 'day', n, type, sku), quantity FROM stockade_movements
			LEFT JOIN (VALUES `+strings.Join(days, ",")+`) AS days (n, since, until) ON at >= since AND at < until WHERE type <> 'present'`, movements),
		tables.expect(ctx, `SELECT sku, quantity FROM stockade_movements WHERE reservation IS NULL`, onHand),
		tables.expect(ctx, `SELECT sku, on_hand FROM stockade_skus`, onHand),
		tables.expect(ctx, `SELECT reference, quantity FROM stockade_movements WHERE reference LIKE 'PO-%'`, s.deliveries),
		tables.expect(ctx, `SELECT reservation || ' ' || sku, unshipped FROM stockade_lines WHERE unshipped > 0 AND sku <> '`+monthNeverShipped+`'`, unshipped),
		tables.expect(ctx, `SELECT item->>'reference', (item->>'units')::bigint FROM (`+strings.ReplaceAll(listQuery, ":'since'", "'epoch'")+
			`) AS list (item) WHERE item->>'reference' LIKE 'PO-%'`, s.deliveries))
}
