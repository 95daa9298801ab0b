package httpapi

import (
	"encoding/base64"
	"net/http"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/history"
	"stockade/router/httpapi/xlsx"
)

// getSalesReport handles GET /v1/sales. It responds with the totals of each SKU that had reserve requests, sales,
// releases or returns in a time range.
func getSalesReport(c *call) error {
	after, err := base64.RawURLEncoding.DecodeString(c.query.Get("cursor"))
	if err != nil {
		c.addParamError("cursor", "must be the next_cursor value of a previous page")
	}
	timeRange, err := c.parseTimeRange(defaultHistoryRange)
	if err != nil {
		return err
	}
	if c.accepts(xlsx.MediaType) {
		return exportSalesReport(c, timeRange)
	}
	data, page, err := c.readSalesPage(timeRange, string(after), c.pageSize())
	return c.writeReport(&api.SalesPage{
		Since:      api.Time(timeRange.From * 1000),
		Until:      api.Time(timeRange.To * 1000),
		Data:       data,
		NextCursor: nextCursorOrNil(base64.RawURLEncoding.EncodeToString([]byte(page.Next))),
		Silent:     append([]string{}, page.Unreachable...),
		Gaps:       toAPIPeriods(page.Gaps),
	}, err)
}

// getSalesSummary handles GET /v1/sales/summary.
func getSalesSummary(c *call) error {
	summary, err := c.History.QuerySummary(c.ctx)
	return c.writeReport(&api.SalesSummary{
		Since:        api.Time(summary.Period.From * 1000),
		Until:        api.Time(summary.Period.To * 1000),
		Held:         summary.Total.Reserved,
		Sold:         summary.Total.Sold,
		Freed:        summary.Total.Released,
		Returned:     summary.Total.Returned,
		RefusedGone:  summary.Total.Responses[history.CodeInsufficientStock],
		RefusedOther: countOtherRejections(summary.Total.Responses),
		Silent:       append([]string{}, summary.Unreachable...),
		Gaps:         toAPIPeriods(summary.Gaps),
	}, err)
}

// writeReport is like writeJSONOrFail, for a request whose original write deadline may have passed.
func (c *call) writeReport(report any, err error) error {
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(writeTimeout))
	return c.writeJSONOrFail(report, err)
}

// readSalesPage returns the totals that follow the SKU after in a sales report, and the page that they are from.
func (c *call) readSalesPage(timeRange history.Period, after string, limit int) ([]api.SKUSale, history.SalesPage, error) {
	page, err := c.History.QuerySales(c.ctx, timeRange, after, limit)
	if err != nil {
		return nil, page, err
	}
	sales := page.Sales
	names := make([]allocator.SKU, len(sales))
	for i := range sales {
		names[i] = allocator.SKU(sales[i].SKU)
	}
	names = slices.DeleteFunc(names, func(sku allocator.SKU) bool { return !allocator.ValidSKU(sku) })
	current, err := c.Router.SKUDocuments(c.ctx, names)
	if err != nil {
		return nil, page, err
	}
	bySKU := make(map[string]*api.SKU)
	for i := range current {
		bySKU[current[i].SKU] = &current[i]
	}
	data := make([]api.SKUSale, len(sales))
	const parallel = 4 // Each summary may query all nodes.
	err = router.InParallel(parallel, len(sales), func(i int) error {
		data[i] = c.summarizeSales(&sales[i], bySKU[sales[i].SKU], timeRange)
		return c.ctx.Err()
	})
	return data, page, err
}

// summarizeSales adds up the sales history of one SKU, and finds when it first sold out. current is nil if the SKU
// was deleted.
func (c *call) summarizeSales(sale *history.SKUSales, current *api.SKU, within history.Period) api.SKUSale {
	s := api.SKUSale{SKU: sale.SKU}
	for _, r := range sale.IntervalRows {
		s.Held += r.Reserved
		s.Sold += r.Sold
		s.Freed += r.Released
		s.RefusedGone += r.Responses[history.CodeInsufficientStock]
		s.Returned += r.Returned
		s.RefusedOther += countOtherRejections(r.Responses)
	}
	if current == nil {
		return s
	}
	s.Name, s.Available = api.NameIn(current.Metadata), &current.Available
	s.Tracked = current.Tracked
	if !api.IsTracked(current.Tracked) {
		return s
	}
	available := current.Available
	if available == 0 {
		available = min(0, current.OnHand+current.BackorderLimit-current.Reserved-current.Committed-current.SafetyStock)
	}
	s.SoldOutAt = c.findSellOut(sale.SellOutCandidateQueries(available), current, within)
	return s
}

// findSellOut returns the first second of the windows in which a SKU sold out, or 0 if there is none.
func (c *call) findSellOut(windows []history.RowQuery, current *api.SKU, within history.Period) api.Time {
	for _, window := range windows {
		window.From, window.To = max(window.From, within.From), min(window.To, within.To)
		// A window covers only one interval of a report or one row of a history, so it claims no memory.
		rows, _, _ := c.History.QueryTimeline(c.ctx, window, *current, func(int64) error { return nil })
		if at := firstSoldOutAt(rows); at != 0 || c.ctx.Err() != nil {
			return at
		}
	}
	return 0
}

// countOtherRejections returns the number of requests that were rejected for another reason than a lack of stock.
func countOtherRejections(responsesByCode map[string]int64) (total int64) {
	for code, n := range responsesByCode {
		if code != codeOK && code != history.CodeInsufficientStock {
			total += n
		}
	}
	return total
}

// endsSoldOut reports whether a row has sales, and ends with stock but no available units.
func endsSoldOut(r api.HistoryRow) bool {
	return history.HasSalesActivity(r) && r.Available == 0 && r.OnHand+r.Reserved+r.Committed > 0
}

// firstSoldOutAt returns the time of the first row that ends sold out, or 0 if there is none. Each row must cover one
// second, because a longer row can combine a sale with a later removal of the unsold units.
func firstSoldOutAt(rows []api.HistoryRow) api.Time {
	for _, r := range rows {
		if endsSoldOut(r) {
			return r.At
		}
	}
	return 0
}
