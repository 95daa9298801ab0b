package bench

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"stockade/router/api"
)

const (
	// The attempts of a cleanup outlast a failover. Their number is odd, so that the reported error is that of a target.
	cleanupAttempts   = 7
	cleanupRetryDelay = time.Second
	// actionsPerBatch is small enough for a slow cluster to finish a batch within its default timeout.
	actionsPerBatch = 250
)

// cleaner removes what a rehearsal has created. It selects SKUs by their full names, reservations by their buyers, and
// orders by their IDs, so that it cannot touch other data.
type cleaner struct {
	admin *adminClient
	// dataPorts serve the cancellations and returns. There is one for each attempt.
	dataPorts  []*adminClient
	retryDelay time.Duration

	skus          []string // The SKUs that may exist.
	unlimitedSKUs []string // Those of them that were created with unlimitedStock.
	buyerPrefix   string
	orders        []string // The IDs of the reservations that may be confirmed, and have not been returned yet.
	result        Cleanup
}

// cleanUp removes the SKUs of a rehearsal with their reservations and the given orders. It also runs after an
// interruption.
func (r *benchmarkRun) cleanUp(orders []string) Cleanup {
	r.announce("removing the SKUs %s-*", r.namePrefix)
	c := &cleaner{
		admin:         r.admin,
		retryDelay:    cleanupRetryDelay,
		skus:          append(slices.Clone(r.skus), r.capacitySKU()),
		unlimitedSKUs: r.unlimitedSKUs,
		buyerPrefix:   r.buyerPrefix(),
		orders:        orders,
		result:        Cleanup{SKUPrefix: r.namePrefix + "-"},
	}
	// The targets alternate with the nodes, because a load balancer may be broken, and the nodes may be unreachable.
	for i := range cleanupAttempts {
		addresses := r.cfg.Nodes
		if i%2 == 1 && len(r.liveNodes) > 0 {
			addresses = r.liveNodes
		}
		c.dataPorts = append(c.dataPorts, r.clientOfDataPort(addresses[(i+1)/2%len(addresses)]))
	}
	return c.run(context.Background())
}

// run repeats the attempts while they make progress, because a token's rate limit can interrupt a large cleanup many
// times. If the SKUs remain, it removes at least their unlimited stock.
func (c *cleaner) run(ctx context.Context) Cleanup {
	for {
		removedBefore := c.countRemoved()
		err := c.tryEachDataPort(ctx)
		if err == nil {
			return c.result
		}
		if c.countRemoved() == removedBefore {
			c.result.FailureReason = err.Error()
			c.admin.removeAvailableStock(c.unlimitedSKUs)
			return c.result
		}
	}
}

func (c *cleaner) countRemoved() int64 {
	return c.result.CanceledReservations + c.result.ReturnedOrders
}

// tryEachDataPort repeats the removal until it succeeds or has no attempts left. Every request has a timeout of its own.
func (c *cleaner) tryEachDataPort(ctx context.Context) (err error) {
	for attempt, dataPort := range c.dataPorts {
		if attempt > 0 {
			time.Sleep(c.retryDelay)
		}
		if err = c.removeAll(ctx, dataPort); err == nil {
			return nil
		}
	}
	return err
}

// removeAll is idempotent. The pause comes first, so that a delayed request cannot create another reservation.
func (c *cleaner) removeAll(ctx context.Context, dataPort *adminClient) error {
	skus, err := c.findExistingSKUs(ctx)
	if err != nil || len(skus) == 0 {
		return err
	}
	if err := c.changeSKUs(ctx, api.BulkRequest{SKUs: skus, Paused: new(true)}); err != nil {
		return err
	}
	for _, sku := range skus {
		if err := c.cancelReservations(ctx, dataPort, sku); err != nil {
			return err
		}
	}
	if err := c.returnOrders(ctx, dataPort); err != nil {
		return err
	}
	return c.changeSKUs(ctx, api.BulkRequest{SKUs: skus, Delete: true})
}

func (c *cleaner) findExistingSKUs(ctx context.Context) (names []string, err error) {
	existing, err := c.admin.getSKUs(ctx, c.skus)
	for i := range existing {
		names = append(names, existing[i].SKU)
	}
	return names, err
}

// changeSKUs applies a bulk change, which adds only one entry to the audit log.
func (c *cleaner) changeSKUs(ctx context.Context, change api.BulkRequest) error {
	var result api.BulkResult
	const path = "/v1/bulk?allow=" + api.ObjectionSoldUnits // A rehearsal's orders are not real.
	if err := c.admin.do(ctx, adminRequest{method: http.MethodPost, path: path, body: change, result: &result}); err != nil {
		return err
	}
	if len(result.Reasons) > 0 {
		reason := result.Reasons[0]
		return fmt.Errorf("%s: %s %s", reason.SKU, reason.Code, reason.Detail)
	}
	return nil
}

// cancelReservations cancels the rehearsal's open reservations of a SKU. It asks the cluster for them, because a caller
// who got an error has not learned the ID.
func (c *cleaner) cancelReservations(ctx context.Context, dataPort *adminClient, sku string) error {
	firstPage := skuPath(sku, fmt.Sprint("/reservations?limit=", actionsPerBatch))
	for path := firstPage; ; {
		var page api.ReservationPage
		if err := c.admin.do(ctx, adminRequest{method: http.MethodGet, path: path, result: &page}); err != nil {
			return err
		}
		var actions []api.Action
		for _, reservation := range page.Data {
			if strings.HasPrefix(reservation.BuyerID, c.buyerPrefix) {
				actions = append(actions, api.Action{Op: api.ActionCancel, ID: reservation.ID})
			}
		}
		canceled, err := sendActions(ctx, dataPort, actions)
		c.result.CanceledReservations += canceled
		if err != nil || page.NextCursor == nil {
			return err
		}
		path = firstPage + "&cursor=" + url.QueryEscape(*page.NextCursor)
	}
}

// returnOrders takes back the orders, so that they wait for no shipment and their returns offset their sales.
func (c *cleaner) returnOrders(ctx context.Context, dataPort *adminClient) error {
	for len(c.orders) > 0 {
		var actions []api.Action
		for _, id := range c.orders[:min(len(c.orders), actionsPerBatch)] {
			actions = append(actions, api.Action{Op: api.ActionReturn, ID: id, From: api.FromUnshipped, IdempotencyKey: "cleanup-" + id})
		}
		returned, err := sendActions(ctx, dataPort, actions)
		if err != nil {
			return err
		}
		c.result.ReturnedOrders += returned
		c.orders = c.orders[len(actions):]
	}
	return nil
}

// sendActions sends a batch, and returns how many actions succeeded. An action that does not apply to the state of its
// reservation is not an error, because the outcome of a confirmation may be unknown.
func sendActions(ctx context.Context, dataPort *adminClient, actions []api.Action) (succeeded int64, err error) {
	if len(actions) == 0 {
		return 0, nil
	}
	var response api.BatchAnswer
	request := adminRequest{method: http.MethodPost, path: "/v1/actions/batch", body: api.ActionsRequest{Actions: actions}, result: &response}
	if err := dataPort.do(ctx, request); err != nil {
		return 0, err
	}
	for _, result := range response.Results {
		switch result.Status {
		case http.StatusOK:
			succeeded++
		case http.StatusNotFound, http.StatusConflict, http.StatusGone:
		default:
			cause := Cause{Status: result.Status}
			if result.Problem != nil {
				cause.Code = result.Problem.Code
			}
			err = fmt.Errorf("cannot %s a reservation: %v", actions[0].Op, cause)
		}
	}
	return succeeded, err
}

// DescribeFailure says what a failed cleanup has left behind, and how to remove it.
func (c *Cleanup) DescribeFailure() string {
	return fmt.Sprintf("cannot remove the SKUs %[1]s*: %[2]s. Their sale and their reservations end by themselves. "+
		"To delete the SKUs after that, run: stockade sku bulk --prefix %[1]s --delete --allow sold-units", c.SKUPrefix, strings.TrimSuffix(c.FailureReason, "."))
}
