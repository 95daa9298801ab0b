package reentry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"stockade/cmd/stockade/admin"
	"stockade/internal/sleep"
	"stockade/router/api"
	"stockade/router/problems"
)

const (
	// requestTimeoutMs is the time that the cluster has for one request, which can be a whole batch.
	requestTimeoutMs = "10000"
	// maxOutage is how long a request is retried. It outlasts a failover and the restart of a node.
	maxOutage = 30 * time.Second

	minRetryPause = 50 * time.Millisecond
	maxRetryPause = 2 * time.Second

	maxConcurrentBatches = 4
	maxBatchItems        = 500
	// maxBatchLines keeps a batch below the API's size limit. It equals the limit of one order.
	maxBatchLines = 2000
)

// These errors classify a request that has failed in every attempt.
var (
	errUnavailable    = errors.New("the cluster is unavailable")
	errOutcomeUnknown = errors.New("the outcome of a request is unknown")
)

// API sends requests to the admin port. *admin.Client implements it.
type API interface {
	Do(ctx context.Context, r admin.Request) ([]byte, error)
}

// isRejection reports whether a problem is the cluster's decision about one line of the source. The problem's kind
// does not say that, because a line that is invalid is rejected too.
func isRejection(p *api.Problem) bool {
	switch p.Status {
	case http.StatusBadRequest, http.StatusNotFound, http.StatusConflict, http.StatusGone, http.StatusUnprocessableEntity:
		return !p.Retryable && p.Code != problems.PathNotFound && p.Code != codeSalesNotStopped
	}
	return false
}

// classifyFailure wraps an error that a retry may resolve in errUnavailable or errOutcomeUnknown. It returns other
// errors unchanged.
func classifyFailure(err error, isRead bool) error {
	problem, isProblem := errors.AsType[*admin.Problem](err)
	switch {
	case isProblem && problem.Kind != api.KindUnknown && !problem.Retryable:
		return err
	case isRead, admin.IsDialError(err), isProblem && problem.Kind != api.KindUnknown:
		return fmt.Errorf("%w: %w", errUnavailable, err)
	}
	return fmt.Errorf("%w: %w", errOutcomeUnknown, err)
}

func isTemporary(err error) bool {
	return errors.Is(err, errUnavailable) || errors.Is(err, errOutcomeUnknown)
}

// retry repeats attempt while it fails with errUnavailable or errOutcomeUnknown, for up to maxOutage. An unknown
// outcome takes precedence over the errors of later attempts.
func retry(ctx context.Context, attempt func() error) error {
	giveUpAt := time.Now().Add(maxOutage)
	var failure error
	for pause := minRetryPause; ; pause = min(2*pause, maxRetryPause) {
		err := attempt()
		if !isTemporary(err) {
			return err
		}
		if !errors.Is(failure, errOutcomeUnknown) {
			failure = err
		}
		if !sleep.For(ctx, pause) {
			return context.Cause(ctx)
		}
		if time.Now().After(giveUpAt) {
			return failure
		}
	}
}

func post(path string, body any) admin.Request {
	return admin.Request{Method: http.MethodPost, Path: path, Body: body}
}

// sendOnce makes one attempt, and decodes the response into result, unless that is nil.
func sendOnce(ctx context.Context, cluster API, r admin.Request, result any) error {
	r.Header = map[string]string{"X-Timeout-Ms": requestTimeoutMs}
	body, err := cluster.Do(ctx, r)
	if err == nil && result != nil {
		err = json.Unmarshal(body, result)
	}
	if err != nil {
		return classifyFailure(err, r.Method == http.MethodGet || r.Path == stockPath || r.Path == readsRoute.path)
	}
	return nil
}

// batchRoute describes a route that accepts a batch of items.
type batchRoute[Item any] struct {
	path       string
	body       func([]Item) any
	countLines func(*Item) int // It is nil if the items have no lines.
	isSerial   bool            // Only one batch may be in progress.
}

type orderRoute = batchRoute[api.ReenterOrder]

// itemResult has the fields of an item's result that the routes have in common, or that a step needs.
type itemResult struct {
	api.BatchResult
	Silent []string `json:"silent"` // See api.ReenterResult.
}

var (
	actionsRoute = batchRoute[api.Action]{
		path:       "/v1/actions/batch",
		body:       func(actions []api.Action) any { return api.ActionsRequest{Actions: actions} },
		countLines: func(a *api.Action) int { return len(a.Lines) },
	}
	reenterRoute = orderRoute{
		path:       "/v1/cluster/reenter",
		body:       func(orders []api.ReenterOrder) any { return api.ReenterRequest{Orders: orders} },
		countLines: func(o *api.ReenterOrder) int { return len(o.Lines) },
	}
	stockRoute = batchRoute[api.ReenterStockChange]{
		path: "/v1/cluster/reenter/stock",
		body: func(changes []api.ReenterStockChange) any { return api.ReenterStockRequest{Changes: changes} },
	}
	erasuresRoute = batchRoute[api.EraseBuyerRequest]{
		path:     "/v1/cluster/reenter/erasures",
		body:     func(erasures []api.EraseBuyerRequest) any { return api.ReenterErasuresRequest{Erasures: erasures} },
		isSerial: true, // Each erasure scans all shards.
	}
	readsRoute = batchRoute[api.ReadItem]{
		path: "/v1/reads/batch",
		body: func(reads []api.ReadItem) any { return api.ReadsRequest{Reads: reads} },
	}
)

// sendAll sends the items in batches, and calls handle with the index and the result of each item that has succeeded or
// was rejected. Calls for different items can be concurrent.
func (route batchRoute[Item]) sendAll(ctx context.Context, cluster API, items []Item, handle func(int, *itemResult)) error {
	batches, ctx := errgroup.WithContext(ctx)
	batches.SetLimit(maxConcurrentBatches)
	if route.isSerial {
		batches.SetLimit(1)
	}
	for _, batch := range route.split(items) {
		batches.Go(func() error { return route.sendUntilDone(ctx, cluster, items, batch, handle) })
	}
	return batches.Wait()
}

// sendUntilDone sends the items at the given indexes until each has a final result. A batch can be too large for one
// request's time, so the limit on retries starts again whenever some items are done.
func (route batchRoute[Item]) sendUntilDone(
	ctx context.Context, cluster API, items []Item, pending []int, handle func(int, *itemResult),
) error {
	for len(pending) > 0 {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		err := retry(ctx, func() (err error) {
			before := len(pending)
			pending, err = route.sendBatch(ctx, cluster, items, pending, handle)
			if len(pending) < before && isTemporary(err) {
				return nil
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// split returns the indexes of the items in each batch.
func (route batchRoute[Item]) split(items []Item) (batches [][]int) {
	var batch []int
	batchLines := 0
	for i := range items {
		lines := 0
		if route.countLines != nil {
			lines = route.countLines(&items[i])
		}
		if len(batch) == maxBatchItems || len(batch) > 0 && batchLines+lines > maxBatchLines {
			batches = append(batches, batch)
			batch, batchLines = nil, 0
		}
		batch = append(batch, i)
		batchLines += lines
	}
	if len(batch) > 0 {
		batches = append(batches, batch)
	}
	return batches
}

// sendBatch makes one attempt for the items at the given indexes. It returns the indexes of the items that have no
// final result, with the failure of one of them.
func (route batchRoute[Item]) sendBatch(
	ctx context.Context, cluster API, items []Item, indexes []int, handle func(int, *itemResult),
) (pending []int, failure error) {
	batch := make([]Item, len(indexes))
	for i, index := range indexes {
		batch[i] = items[index]
	}
	var response struct {
		Results []itemResult `json:"results"`
	}
	if err := sendOnce(ctx, cluster, post(route.path, route.body(batch)), &response); err != nil {
		return indexes, err
	}
	if len(response.Results) != len(batch) {
		return indexes, fmt.Errorf("%w: a batch of %d items has %d results", errOutcomeUnknown, len(batch), len(response.Results))
	}
	for i, index := range indexes {
		result := &response.Results[i]
		if result.Problem == nil || isRejection(result.Problem) {
			handle(index, result)
			continue
		}
		pending = append(pending, index)
		if !errors.Is(failure, errOutcomeUnknown) {
			failure = classifyFailure(&admin.Problem{Problem: *result.Problem}, false)
		}
	}
	return pending, failure
}
