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

// listSales is GET /v1/sales: what became of each SKU that somebody has asked for within a time.
func listSales(c *call) error {
	after, err := base64.RawURLEncoding.DecodeString(c.query.Get("cursor"))
	if err != nil {
		c.badParam("cursor", "must be the next_cursor value of a previous page")
	}
	span, err := c.period(historySpan)
	if err != nil {
		return err
	}
	sales, last, silent := c.History.Sales(c.ctx, span, string(after), c.page())
	names := make([]allocator.SKU, len(sales))
	for i := range sales {
		names[i] = allocator.SKU(sales[i].SKU)
	}
	now, err := c.Router.Documents(c.ctx, slices.DeleteFunc(names, func(sku allocator.SKU) bool { return !allocator.ValidSKU(sku) }))
	if err != nil {
		return err
	}
	of := make(map[string]*api.SKU)
	for i := range now {
		of[now[i].SKU] = &now[i]
	}
	page := api.SalesPage{
		Since: api.Time(span.From * 1000), Until: api.Time(span.To * 1000), Data: make([]api.SKUSale, len(sales)),
		NextCursor: next(base64.RawURLEncoding.EncodeToString([]byte(last))), Silent: append([]string{}, silent...),
	}
	const parallel = 4 // each asks all nodes
	_ = router.InParallel(parallel, len(sales), func(i int) error {
		page.Data[i] = c.saleOf(&sales[i], of[sales[i].SKU], span)
		return nil
	})
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(streamWrite)) // the time for an answer may be over
	return c.answer(&page, nil)
}

// saleOf adds a sale up. now is nil if its SKU was deleted.
func (c *call) saleOf(sale *history.Sale, now *api.SKU, within history.Span) api.SKUSale {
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
	if now == nil {
		return s
	}
	s.Name, s.Available = api.NameIn(now.Metadata), &now.Available
	for _, span := range sale.Suspects(now.Available) {
		span.From, span.To = max(span.From, within.From), min(span.To, within.To)
		rows, _ := c.History.Levels(c.ctx, span, *now)
		if s.SoldOutAt = soldOutAt(rows); s.SoldOutAt != 0 {
			break
		}
	}
	return s
}

// soldOutAt is when there was nothing for sale for the first time; 0: never.
func soldOutAt(rows []api.HistoryRow) api.Time {
	for _, r := range rows {
		if history.HasSales(r) && r.Available == 0 && r.OnHand+r.Reserved+r.Committed > 0 {
			return r.At
		}
	}
	return 0
}
