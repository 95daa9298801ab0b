package client

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/go-json-experiment/json"

	"stockade/router/api"
)

// requestBuilder builds the HTTP requests of a batcher.
type requestBuilder[T any] interface {
	// fitsInBatch reports whether an item is small enough to share a request, and means the same in a batch as alone.
	fitsInBatch(item T) bool
	// singleRequest builds the request for one item.
	singleRequest(item T) (*request, error)
	// batchRequest builds the request for several items that fit in a batch. It may modify the slice.
	batchRequest(items []T) (*request, error)
}

// batcher combines concurrent calls of one kind into batch requests. At most maxInFlight requests are in flight,
// each with its own goroutine. Items that arrive meanwhile form the next batches, of at most maxSize items each. A
// batcher is safe for concurrent use.
type batcher[T any] struct {
	client      *Client
	builder     requestBuilder[T]
	maxSize     int
	maxInFlight int

	mu      sync.Mutex
	queue   []*batchItem[T]
	senders int // The number of goroutines that are sending batches.
}

// batchItem is one attempt of one call in a batcher.
type batchItem[T any] struct {
	value       T
	deadline    time.Time
	nodeToAvoid *node
	dequeued    bool          // The item was sent or withdrawn. Guarded by batcher.mu.
	completed   chan struct{} // It is closed when result and reservation are set.
	result      attemptResult
	reservation *api.Reservation

	probeDelay time.Duration // The probe delay of the call. A batch uses the shortest of its items.
}

// submit makes one attempt of a call, in a batch if the call fits in one.
func (b *batcher[T]) submit(k *call, value T) (attemptResult, *api.Reservation) {
	if k.hasLargeResponse || !b.builder.fitsInBatch(value) {
		return b.sendAlone(k, value)
	}
	result, reservation := b.sendQueued(k, value)
	if result.outcome == outcomeSucceeded && reservation.Truncated {
		// The call has taken effect, but the batch's response lacks lines. A replay returns all of them.
		k.hasLargeResponse = true
		k.mayHaveTakenEffect = true
		return b.sendAlone(k, value)
	}
	return result, reservation
}

// sendQueued queues one attempt of a call, and waits for its result or for the end of the call's context.
func (b *batcher[T]) sendQueued(k *call, value T) (attemptResult, *api.Reservation) {
	item := &batchItem[T]{
		value:       value,
		deadline:    time.Now().Add(k.nextAttemptTimeout()),
		nodeToAvoid: k.lastResult.node,
		completed:   make(chan struct{}),
	}
	item.probeDelay = k.probeDelay()
	b.enqueue(item)
	select {
	case <-item.completed:
		return item.result, item.reservation
	case <-k.ctx.Done():
		if b.withdraw(item) {
			return attemptResult{outcome: outcomeNotExecuted, err: k.ctx.Err()}, nil
		}
		return attemptResult{outcome: outcomeUnknown, err: k.ctx.Err()}, nil
	}
}

func (b *batcher[T]) enqueue(item *batchItem[T]) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = append(b.queue, item)
	if b.senders < b.maxInFlight {
		b.senders++
		go b.run()
	}
}

// withdraw prevents a queued item from being sent. It returns false if the item was already sent.
func (b *batcher[T]) withdraw(item *batchItem[T]) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if item.dequeued {
		return false
	}
	item.dequeued = true // nextBatch skips the item.
	return true
}

// run sends batches until the queue is empty.
func (b *batcher[T]) run() {
	for batch := b.nextBatch(); len(batch) > 0; batch = b.nextBatch() {
		b.send(batch)
	}
}

// nextBatch removes the next batch from the queue. If the queue is empty, it decrements senders, and the calling
// goroutine must exit.
func (b *batcher[T]) nextBatch() (batch []*batchItem[T]) {
	b.mu.Lock()
	defer b.mu.Unlock()
	taken := 0
	for _, item := range b.queue {
		if len(batch) == b.maxSize {
			break
		}
		taken++
		if !item.dequeued {
			item.dequeued = true
			batch = append(batch, item)
		}
	}
	b.queue = b.queue[taken:]
	if len(batch) == 0 {
		b.queue = nil // frees the array
		b.senders--
	}
	return batch
}

func (b *batcher[T]) send(batch []*batchItem[T]) {
	r, err := b.buildRequest(batch)
	if err != nil {
		result := attemptResult{outcome: outcomeNotExecuted, err: err} // Another item in the batch may be the cause.
		if len(batch) == 1 {
			result.outcome = outcomeUnencodable
		}
		b.completeAll(batch, result)
		return
	}
	n := b.client.nodes.pick(time.Now(), batch[0].nodeToAvoid)
	delay := maxProbeDelay
	for _, item := range batch {
		delay = min(delay, item.probeDelay)
	}
	response := b.client.send(b.client.lifetime, n, r, delay)
	result := response.classify(n)
	switch {
	case result.outcome != outcomeSucceeded:
		b.completeAll(batch, result)
	case len(batch) == 1:
		batch[0].completeFromResponse(result, &response)
	default:
		b.completeFromBatchResponse(batch, result, &response)
	}
}

// buildRequest returns the request for a batch. Its timeout lasts until the latest deadline of any item.
func (b *batcher[T]) buildRequest(batch []*batchItem[T]) (r *request, err error) {
	until := batch[0].deadline
	if len(batch) == 1 {
		r, err = b.builder.singleRequest(batch[0].value)
	} else {
		values := make([]T, len(batch))
		for i, item := range batch {
			values[i] = item.value
			if item.deadline.After(until) {
				until = item.deadline
			}
		}
		r, err = b.builder.batchRequest(values)
	}
	if err == nil {
		r.timeout = time.Until(until)
	}
	return r, err
}

// completeAll gives all items of a batch the same result.
func (b *batcher[T]) completeAll(batch []*batchItem[T], result attemptResult) {
	for _, item := range batch {
		item.result = result
		close(item.completed)
	}
}

// completeFromResponse completes an item with the successful response to a request that contained only this item.
func (item *batchItem[T]) completeFromResponse(result attemptResult, response *rawResponse) {
	item.result = result
	item.reservation = decodeResponse[api.Reservation](&item.result, response.body)
	close(item.completed)
}

// completeFromBatchResponse gives each item of a batch its own result from the response.
func (b *batcher[T]) completeFromBatchResponse(batch []*batchItem[T], result attemptResult, response *rawResponse) {
	all := decodeResponse[api.BatchAnswer](&result, response.body)
	if result.outcome == outcomeSucceeded && len(all.Results) != len(batch) {
		result.outcome = outcomeUnknown
		result.err = fmt.Errorf("invalid batch response: got %d results for %d items", len(all.Results), len(batch))
	}
	if result.outcome != outcomeSucceeded {
		b.completeAll(batch, result)
		return
	}
	for i, item := range batch {
		r := &all.Results[i]
		item.result, item.reservation = result, r.Reservation
		switch {
		case r.Status/100 != 2 && r.Problem != nil:
			item.result.outcome = outcomeOfErrorStatus(r.Status)
			item.result.problem = r.Problem
		case r.Status/100 != 2 || !hasRequiredFields(r.Reservation):
			item.result.outcome = outcomeUnknown
			item.result.err = fmt.Errorf("invalid batch response: a result with status %d has no reservation or problem", r.Status)
		}
		close(item.completed)
	}
}

// newPost returns a POST request whose body is document as JSON. If document is nil, the request has no body.
func newPost(path, key string, document any) (*request, error) {
	if strings.ContainsFunc(key, unicode.IsControl) {
		return nil, fmt.Errorf("invalid idempotency key %q: it must not contain control characters", key)
	}
	r := &request{method: http.MethodPost, path: path, idempotencyKey: key}
	if document == nil {
		return r, nil
	}
	body, err := json.Marshal(document)
	if err != nil {
		return nil, fmt.Errorf("encode request: %w", err)
	}
	r.body = body
	return r, nil
}
