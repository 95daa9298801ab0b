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
	page, last, err := c.readSalesPage(timeRange, string(after), c.pageSize())
	page.NextCursor = nextCursorOrNil(base64.RawURLEncoding.EncodeToString([]byte(last)))
	// The original write deadline may have passed.
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(writeTimeout))
	return c.writeJSONOrFail(&page, err)
}

// readSalesPage returns the part of a sales report that follows the SKU after. last is the SKU after which the next
// page starts, or "" if there is no next page.
func (c *call) readSalesPage(timeRange history.RowQuery, after string, limit int) (page api.SalesPage, last string, err error) {
	sales, last, unreachable := c.History.QuerySales(c.ctx, timeRange, after, limit)
	names := make([]allocator.SKU, len(sales))
	for i := range sales {
		names[i] = allocator.SKU(sales[i].SKU)
	}
	names = slices.DeleteFunc(names, func(sku allocator.SKU) bool { return !allocator.ValidSKU(sku) })
	current, err := c.Router.SKUDocuments(c.ctx, names)
	if err != nil {
		return page, "", err
	}
	bySKU := make(map[string]*api.SKU)
	for i := range current {
		bySKU[current[i].SKU] = &current[i]
	}
	page = api.SalesPage{
		Since:  api.Time(timeRange.From * 1000),
		Until:  api.Time(timeRange.To * 1000),
		Data:   make([]api.SKUSale, len(sales)),
		Silent: append([]string{}, unreachable...),
	}
	const parallel = 4 // Each summary may query all nodes.
	_ = router.InParallel(parallel, len(sales), func(i int) error {
		page.Data[i] = c.summarizeSales(&sales[i], bySKU[sales[i].SKU], timeRange)
		return nil
	})
	return page, last, nil
}

// summarizeSales adds up the sales history of one SKU, and finds when it first sold out. current is nil if the SKU
// was deleted.
func (c *call) summarizeSales(sale *history.SKUSales, current *api.SKU, within history.RowQuery) api.SKUSale {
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
	for _, window := range sale.SellOutCandidateQueries(current.Available) {
		window.From, window.To = max(window.From, within.From), min(window.To, within.To)
		// A window covers only one interval of the report, so it claims no memory.
		rows, _, _ := c.History.QueryTimeline(c.ctx, window, *current, func(int64) error { return nil })
		s.SoldOutAt = firstSoldOutAt(rows)
		if s.SoldOutAt != 0 {
			break
		}
	}
	return s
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

// firstSoldOutAt returns the time of the first row with sales in which the SKU had stock but no available units. It
// returns 0 if there is no such row.
func firstSoldOutAt(rows []api.HistoryRow) api.Time {
	for _, r := range rows {
		if history.HasSalesActivity(r) && r.Available == 0 && r.OnHand+r.Reserved+r.Committed > 0 {
			return r.At
		}
	}
	return 0
}
