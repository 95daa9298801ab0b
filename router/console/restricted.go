package console

import (
	"context"

	"stockade/router"
	"stockade/router/api"
)

// RestrictedView replaces the live stream for a token with a SKU prefix, which must not see other SKUs or the nodes.
type RestrictedView struct {
	// SalesStoppedSince is the start of a stop of all sales. It is zero unless sales are stopped.
	SalesStoppedSince api.Time `json:"sales_stopped_since,omitzero"`
	// SKUs lists the names of the first SKUs that have the token's prefix.
	SKUs []string `json:"skus"`
}

// ReadRestrictedView returns the view for a token's prefix, with at most maxSKUs names. An empty prefix gets no names,
// because the link of a shared wallboard must not reveal the whole catalog.
func ReadRestrictedView(ctx context.Context, r *router.Router, prefix string, maxSKUs int) (RestrictedView, error) {
	view := RestrictedView{SalesStoppedSince: r.SalesStoppedSince()}
	if prefix == "" {
		return view, nil
	}
	rows, _, err := r.ListSKUs(ctx, router.SKUSelection{Prefix: prefix}, "", maxSKUs)
	for i := range rows {
		view.SKUs = append(view.SKUs, string(rows[i].SKU))
	}
	return view, err
}
