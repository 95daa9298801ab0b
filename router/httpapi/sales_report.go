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
		MissedDemand: summary.Total.MissedDemand(),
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
	current, err := c.Router.SKUDocuments(c.ctx, names, false)
	if err != nil {
		return nil, page, err
	}
	bySKU := make(map[string]*api.SKU)
	for i := range current {
		bySKU[current[i].SKU] = &current[i]
	}
	if group := c.query.Get("limit_group"); group != "" {
		sales = slices.DeleteFunc(slices.Clone(sales), func(s history.SKUSales) bool {
			return bySKU[s.SKU] == nil || bySKU[s.SKU].LimitGroup != group
		})
	}
	data := make([]api.SKUSale, len(sales))
	const parallel = 4 // The summary of a draw, or of sales from before format 9, may query all nodes.
	err = router.InParallel(parallel, len(sales), func(i int) error {
		data[i] = c.summarizeSales(&sales[i], bySKU[sales[i].SKU], timeRange, page.Unreachable)
		return c.ctx.Err()
	})
	return data, page, err
}

// summarizeSales returns the totals of one SKU. current is nil if the SKU was deleted.
func (c *call) summarizeSales(sale *history.SKUSales, current *api.SKU, within history.Period, unreachable []string) api.SKUSale {
	total := c.History.Total(c.ctx, sale, current, within)
	s := api.SKUSale{
		SKU:          sale.SKU,
		Held:         total.Reserved,
		Sold:         total.Sold,
		Freed:        total.Released,
		Returned:     total.Returned,
		RefusedGone:  total.Responses[history.CodeInsufficientStock],
		RefusedOther: countOtherRejections(total.Responses),
		MissedDemand: total.MissedDemand(),
		SoldOutAt:    api.Time(total.SoldOutAt * 1000),
	}
	if current != nil {
		s.Name = api.NameIn(current.Metadata)
		s.Available = &current.Available
		s.Tracked = current.Tracked
	} else {
		current = &api.SKU{SKU: sale.SKU}
	}
	sellOuts := history.SellOuts{FirstAt: total.SoldOutAt, LastDraw: total.Draw}
	s.EstimatedMissedDemand = c.History.EstimateDraw(c.ctx, current, within, sellOuts, unreachable).MissedUnits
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
