package console

import (
	"context"

	"stockade/router"
	"stockade/router/api"
)

// GroupList lists the SKUs of a limit group.
type GroupList struct {
	Data []api.SKUSummary `json:"data"`
	// Size is the number of SKUs that were found in the group, including those that the filter has removed.
	Size int `json:"size"`
	// Truncated reports that the group may have more SKUs.
	Truncated bool `json:"truncated"`
}

// ListGroup returns the SKUs of a limit group that pass the filter of a selection. A group that does not exist has none.
func ListGroup(ctx context.Context, r *router.Router, name string, selection router.SKUSelection) (GroupList, error) {
	members, isComplete, err := r.LimitGroupMembers(ctx, name, router.MaxListedGroupMembers)
	list := GroupList{Size: len(members), Truncated: !isComplete}
	if err != nil || len(members) == 0 {
		return list, err
	}
	members, err = r.FilterSKUs(ctx, selection, members)
	if err != nil || len(members) == 0 {
		return list, err
	}
	available, err := r.AvailableUnits(ctx, router.SKUNames(members))
	for i := range members {
		summary := router.SummaryDocument(&members[i])
		summary.LowStock = members[i].LowStock
		summary.Bundle = members[i].Policy.IsBundle
		summary.Available = new(available[members[i].SKU])
		list.Data = append(list.Data, summary)
	}
	return list, err
}
