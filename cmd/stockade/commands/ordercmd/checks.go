package ordercmd

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/api"
	"stockade/router/warnings"
)

const (
	// countReadTimeout limits the read of the counts. A user of --target may not be able to reach the admin port at all.
	countReadTimeout = 2 * time.Second
	// maxReadSKUs is the number of SKUs that one request can read.
	maxReadSKUs = 1000
)

// orderCheck is what a command has found out before an action on an order. A failed read never prevents the action.
type orderCheck struct {
	includedInCount cli.ChangeWarning
	lastCount       *api.LastCount   // It is set only for a movement without a time.
	order           *api.Reservation // It is set only for an action on the whole order.
}

// isUnchanged reports whether an action on the whole order has found no units to move. result is its response.
func (c *orderCheck) isUnchanged(result *api.Reservation) bool {
	return c.order != nil && slices.Equal(c.order.Lines, result.Lines) && slices.Equal(c.order.Shipped, result.Shipped)
}

// checkOrderAction reads what the response to an action does not show. lines is nil for the whole order.
func checkOrderAction(cmd *cobra.Command, targets []string, id string, body any, lines []api.Line) (check orderCheck) {
	happenedAt, changesOnHand := movementOf(body)
	if cli.WantsJSON(cmd) && (!changesOnHand || happenedAt == 0) {
		return check
	}
	if lines == nil {
		order, err := readOrder(cmd, targets, id)
		if err != nil {
			return check
		}
		check.order = &order
		lines = order.Lines
		if _, ships := body.(api.ShipRequest); ships && order.Unshipped != nil {
			lines = order.Unshipped
		}
		if takesShippedUnits(body) && !warnings.HasShippedUnits(&order) {
			return check
		}
	}
	if !changesOnHand {
		return check
	}
	last := readLastCount(cmd, lines)
	if happenedAt == 0 {
		check.lastCount = last
	} else if last != nil && happenedAt <= last.CountedAt {
		check.includedInCount = cli.ChangeWarning(last.SKU + ": " + warnings.IncludedInCount(happenedAt, last.CountedAt, time.Local))
	}
	return check
}

// takesShippedUnits reports whether an order's action applies only to units that have shipped.
func takesShippedUnits(body any) bool {
	switch request := body.(type) {
	case api.CancelShipmentRequest:
		return true
	case api.ReturnRequest:
		return request.From == api.FromShipped
	}
	return false
}

// movementOf returns the time in the body of an order's action, and whether the action changes the stock on hand.
func movementOf(body any) (happenedAt api.Time, changesOnHand bool) {
	switch request := body.(type) {
	case api.ShipRequest:
		return request.HappenedAt, true
	case api.CancelShipmentRequest:
		return request.HappenedAt, true
	case api.ReturnRequest:
		isWriteOff := request.Disposition == api.DispositionWriteOff
		return request.HappenedAt, request.From == "" || (request.From == api.FromUnshipped) == isWriteOff
	}
	return 0, false
}

// readLastCount returns the latest inventory count of the SKUs that some lines move, or nil if it finds none.
func readLastCount(cmd *cobra.Command, lines []api.Line) (last *api.LastCount) {
	var request api.AvailabilityRequest
	for _, line := range lines {
		if line.Quantity > 0 && len(request.SKUs) < maxReadSKUs {
			request.SKUs = append(request.SKUs, cmp.Or(line.RestockSKU, line.SKU))
		}
	}
	client, err := cli.NewAdminClient(cmd)
	if err != nil || request.SKUs == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), countReadTimeout)
	defer cancel()
	body, err := client.Do(ctx, admin.Request{Method: http.MethodPost, Path: "/v1/stock", Body: request})
	var list api.SKUList
	if err != nil || cli.DecodeResponse(body, &list) != nil {
		return nil
	}
	for i := range list.Data {
		if sku := &list.Data[i]; sku.LastCountedAt != 0 && (last == nil || sku.LastCountedAt > last.CountedAt) {
			last = &api.LastCount{SKU: sku.SKU, CountedAt: sku.LastCountedAt}
		}
	}
	return last
}
