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
)

// getSalesReport is GET /v1/sales: what became of each SKU that somebody has asked for within a time.
func getSalesReport(c *call) error {
	after, err := base64.RawURLEncoding.DecodeString(c.query.Get("cursor"))
	if err != nil {
		c.addParamError("cursor", "must be the next_cursor value of a previous page")
	}
	span, err := c.parseTimeRange(defaultHistoryRange)
	if err != nil {
		return err
	}
	sales, last, unreachable := c.History.Sales(c.ctx, span, string(after), c.pageSize())
	names := make([]allocator.SKU, len(sales))
	for i := range sales {
		names[i] = allocator.SKU(sales[i].SKU)
	}
	current, err := c.Router.Documents(c.ctx, slices.DeleteFunc(names, func(sku allocator.SKU) bool { return !allocator.ValidSKU(sku) }))
	if err != nil {
		return err
	}
	bySKU := make(map[string]*api.SKU)
	for i := range current {
		bySKU[current[i].SKU] = &current[i]
	}
	page := api.SalesPage{
		Since: api.Time(span.From * 1000), Until: api.Time(span.To * 1000), Data: make([]api.SKUSale, len(sales)),
		NextCursor: nextCursorOrNil(base64.RawURLEncoding.EncodeToString([]byte(last))), Silent: append([]string{}, unreachable...),
	}
	const parallel = 4 // each asks all nodes
	_ = router.InParallel(parallel, len(sales), func(i int) error {
		page.Data[i] = c.summarizeSales(&sales[i], bySKU[sales[i].SKU], span)
		return nil
	})
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(writeTimeout)) // the time for an answer may be over
	return c.writeJSONOrFail(&page, nil)
}

// summarizeSales adds a sale up. now is nil if its SKU was deleted.
func (c *call) summarizeSales(sale *history.Sale, current *api.SKU, within history.Span) api.SKUSale {
	s := api.SKUSale{SKU: sale.SKU}
	for _, r := range sale.Steps {
		s.Held, s.Sold, s.Freed, s.RefusedGone = s.Held+r.Held, s.Sold+r.Sold, s.Freed+r.Freed, s.RefusedGone+r.Answers[history.Gone]
		s.Returned += r.Returned
		for code, n := range r.Answers {
			if code != codeOK && code != history.Gone {
				s.RefusedOther += n
			}
		}
	}
	if current == nil {
		return s
	}
	s.Name, s.Available = api.NameIn(current.Metadata), &current.Available
	for _, span := range sale.Suspects(current.Available) {
		span.From, span.To = max(span.From, within.From), min(span.To, within.To)
		rows, _ := c.History.Levels(c.ctx, span, *current)
		if s.SoldOutAt = firstSoldOutAt(rows); s.SoldOutAt != 0 {
			break
		}
	}
	return s
}

// firstSoldOutAt is when there was nothing for sale for the first time; 0: never.
func firstSoldOutAt(rows []api.HistoryRow) api.Time {
	for _, r := range rows {
		if history.HasSales(r) && r.Available == 0 && r.OnHand+r.Reserved+r.Committed > 0 {
			return r.At
		}
	}
	return 0
}
