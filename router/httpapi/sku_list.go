package httpapi

import (
	"errors"
	"strings"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/xlsx"
	"stockade/router/input"
)

// listSKUs handles GET /v1/skus.
func listSKUs(c *call) error {
	s := input.ParseSelection(c.query.Get("prefix"), c.query.Get("search"), c.query.Get("filter"))
	if err := c.authorizeSKU(s.Prefix); err != nil {
		return err
	}
	if c.accepts(csvType) {
		return exportSKUsAsCSV(c, s)
	}
	if c.accepts(xlsx.MediaType) {
		return exportSKUsAsWorkbook(c, s)
	}
	if c.query.Has("top") && c.query.Get("search")+c.query.Get("filter") != "" {
		c.addParamError("top", "cannot be combined with search or filter")
		return c.validationError()
	} else if c.query.Has("top") {
		return listBusiestSKUs(c, s.Prefix)
	}
	rows, cursor, err := c.Router.ListSKUs(c.ctx, s, c.query.Get("cursor"), c.pageSize())
	if err != nil {
		return err
	}
	page := api.SKUPage{Data: make([]api.SKUSummary, len(rows)), NextCursor: nextCursorOrNil(cursor)}
	for i := range rows {
		page.Data[i] = router.SummaryDocument(&rows[i])
		page.Data[i].LowStock = rows[i].LowStock
		page.Data[i].Bundle = rows[i].Policy.IsBundle
	}
	if strings.Contains(c.query.Get("with"), "available") { // This needs a read of all shards, so it is optional.
		available, err := c.Router.AvailableUnits(c.ctx, router.SKUNames(rows))
		if err != nil {
			return err
		}
		for i := range rows {
			if n, ok := available[rows[i].SKU]; ok {
				page.Data[i].Available = &n
			}
		}
	}
	if strings.Contains(c.query.Get("with"), "total") {
		page.Total = new(int)
		*page.Total, err = c.Router.CountSKUs(c.ctx, s)
	}
	return c.writeJSONOrFail(page, err)
}

// getSKUs handles POST /v1/stock.
func getSKUs(c *call, body *api.AvailabilityRequest) error {
	names, err := c.authorizeSKUs(body.SKUs)
	if err != nil {
		return err
	}
	all, err := c.Router.SKUDocuments(c.ctx, names, c.wantsStrongConsistency())
	return c.writeJSONOrFail(api.SKUList{Data: all}, err)
}

// reconcileSKUs handles POST /v1/stock/audit.
func reconcileSKUs(c *call, body *api.AvailabilityRequest) error {
	names, err := c.authorizeSKUs(body.SKUs)
	if err != nil {
		return err
	}
	return c.writeJSONOrFail(c.Router.ReconcileSKUs(c.ctx, names))
}

// listBusiestSKUs responds with the SKUs that have the highest request rates. The list has only one page.
func listBusiestSKUs(c *call, prefix string) error {
	page := api.SKUPage{Data: []api.SKUSummary{}}
	for _, busy := range c.ConsoleAggregator.BusySKUs(c.ctx, c.Router) {
		if len(page.Data) == c.pageSize() || !strings.HasPrefix(busy.SKU, prefix) {
			continue
		}
		stock, err := c.Router.Stock(c.ctx, busy.SKU, false)
		if rejection, ok := errors.AsType[*router.Rejection](err); ok && rejection.Code == allocator.CodeSKUNotFound {
			continue // The samples list a deleted SKU for a few more seconds.
		}
		if err != nil {
			return err
		}
		v := stock.Document()
		page.Data = append(page.Data, api.SKUSummary{
			SKU:         v.SKU,
			Name:        api.NameIn(v.Metadata),
			Version:     v.Version,
			Paused:      v.Paused,
			OnHand:      v.OnHand,
			Booked:      v.Booked,
			Short:       v.Short,
			Available:   &v.Available,
			Rate:        &busy.Rate,
			LowStock:    v.LowAt > 0 && v.Available+v.InTransit+v.Reserved <= v.LowAt,
			SafetyStock: int64(stock.Anchor.Policy.SafetyStock),
			Policy:      v.Policy,
			Tracked:     v.Tracked,
			CreatedAt:   v.CreatedAt,
			UpdatedAt:   v.UpdatedAt,
		})
	}
	return c.writeJSONOrFail(page, nil)
}
