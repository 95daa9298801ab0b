package reentry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/internal/concurrent"
	"stockade/internal/sleep"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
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

// retry repeats attempt while it fails with errUnavailable or errOutcomeUnknown, for up to maxOutage. An unknown
// outcome takes precedence over the errors of later attempts.
func retry(ctx context.Context, attempt func() error) error {
	giveUpAt := time.Now().Add(maxOutage)
	var failure error
	for pause := minRetryPause; ; pause = min(2*pause, maxRetryPause) {
		err := attempt()
		if !errors.Is(err, errUnavailable) && !errors.Is(err, errOutcomeUnknown) {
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

// post returns a POST request. The key can be empty.
func post(path, key string, body any) admin.Request {
	return admin.Request{Method: http.MethodPost, Path: path, Header: map[string]string{"Idempotency-Key": key}, Body: body}
}

func skuPath(sku, suffix string) string { return "/v1/skus/" + api.SKUSegment(sku) + suffix }

// sendOnce makes one attempt, and decodes the response into result, unless that is nil.
func sendOnce(ctx context.Context, cluster API, r admin.Request, result any) error {
	r.Header = map[string]string{"Idempotency-Key": r.Header["Idempotency-Key"], "X-Timeout-Ms": requestTimeoutMs}
	body, err := cluster.Do(ctx, r)
	if err == nil && result != nil {
		err = json.Unmarshal(body, result)
	}
	if err != nil {
		return classifyFailure(err, r.Method == http.MethodGet)
	}
	return nil
}

// send sends a request with retries, and decodes the response into result. It returns a rejection as a problem, and any
// other failure as an error.
func send(ctx context.Context, cluster API, r admin.Request, result any) (*api.Problem, error) {
	err := retry(ctx, func() error { return sendOnce(ctx, cluster, r, result) })
	if problem, ok := errors.AsType[*admin.Problem](err); ok && isRejection(&problem.Problem) {
		return &problem.Problem, nil
	}
	return nil, err
}

// batchRoute describes a route that accepts a batch of items.
type batchRoute[Item any] struct {
	path       string
	body       func([]Item) any
	countLines func(*Item) int
}

var (
	actionsRoute = batchRoute[api.Action]{
		path:       "/v1/actions/batch",
		body:       func(actions []api.Action) any { return api.ActionsRequest{Actions: actions} },
		countLines: func(a *api.Action) int { return len(a.Lines) },
	}
	reenterRoute = batchRoute[api.ReenterOrder]{
		path:       "/v1/cluster/reenter",
		body:       func(orders []api.ReenterOrder) any { return api.ReenterRequest{Orders: orders} },
		countLines: func(o *api.ReenterOrder) int { return len(o.Lines) },
	}
)

// sendAll sends the items in batches, and calls handle with the index and the result of each item that has succeeded or
// was rejected. Calls for different items can be concurrent.
func (route batchRoute[Item]) sendAll(ctx context.Context, cluster API, items []Item, handle func(int, *api.BatchResult)) error {
	batches := route.split(items)
	return concurrent.ForEach(ctx, maxConcurrentBatches, len(batches), func(ctx context.Context, i int) error {
		pending := batches[i]
		return retry(ctx, func() (err error) {
			pending, err = route.sendBatch(ctx, cluster, items, pending, handle)
			return err
		})
	})
}

// split returns the indexes of the items in each batch.
func (route batchRoute[Item]) split(items []Item) (batches [][]int) {
	var batch []int
	batchLines := 0
	for i := range items {
		lines := route.countLines(&items[i])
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
	ctx context.Context, cluster API, items []Item, indexes []int, handle func(int, *api.BatchResult),
) (pending []int, failure error) {
	batch := make([]Item, len(indexes))
	for i, index := range indexes {
		batch[i] = items[index]
	}
	var response api.BatchAnswer
	if err := sendOnce(ctx, cluster, post(route.path, "", route.body(batch)), &response); err != nil {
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
