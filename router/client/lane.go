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
type laneKind[T any] interface {
	// singleRequest builds the request for one item.
	single(item T) (*request, error)
	// batchRequest builds the request for several items.
	batch(items []T) (*request, error)
}

// batcher combines concurrent calls of one kind into batch requests. At most maxInFlight requests are in flight,
// each with its own goroutine. Items that arrive meanwhile form the next batches, of at most maxSize items each. A
// batcher is safe for concurrent use.
type lane[T any] struct {
	c    *Client
	kind laneKind[T]
	size int
	most int

	mu      sync.Mutex
	waiting []*item[T]
	out     int // The number of goroutines that are sending batches.
}

// batchItem is one attempt of one call in a batcher.
type item[T any] struct {
	value    T
	deadline time.Time
	avoid    *node
	sent     bool          // The item was sent or withdrawn. Guarded by batcher.mu.
	answered chan struct{} // It is closed when result and reservation are set.
	verdict  verdict
	result   *api.Reservation

	probeDelay time.Duration // The probe delay of the call. A batch uses the shortest of its items.
}

// submit queues one attempt of a call, and waits for its result or for the end of the call's context.
func (l *lane[T]) do(k *call, value T) (verdict, *api.Reservation) {
	it := &item[T]{value: value, deadline: time.Now().Add(k.left()), avoid: k.last.node, answered: make(chan struct{})}
	it.probeDelay = k.probeDelay()
	l.add(it)
	select {
	case <-it.answered:
		return it.verdict, it.result
	case <-k.ctx.Done():
		if l.withdraw(it) {
			return verdict{kind: notDone, err: k.ctx.Err()}, nil
		}
		return verdict{kind: unknown, err: k.ctx.Err()}, nil
	}
}

func (l *lane[T]) add(it *item[T]) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(l.waiting, it)
	if l.out < l.most {
		l.out++
		go l.run()
	}
}

// withdraw prevents a queued item from being sent. It returns false if the item was already sent.
func (l *lane[T]) withdraw(it *item[T]) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if it.sent {
		return false
	}
	it.sent = true // nextBatch skips the item.
	return true
}

// run sends batches until the queue is empty.
func (l *lane[T]) run() {
	for batch := l.next(); len(batch) > 0; batch = l.next() {
		l.send(batch)
	}
}

// nextBatch removes the next batch from the queue. If the queue is empty, it decrements senders, and the calling
// goroutine must exit.
func (l *lane[T]) next() (batch []*item[T]) {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := 0
	for _, it := range l.waiting {
		if len(batch) == l.size {
			break
		}
		taken++
		if !it.sent {
			it.sent = true
			batch = append(batch, it)
		}
	}
	l.waiting = l.waiting[taken:]
	if len(batch) == 0 {
		l.waiting = nil // frees the array
		l.out--
	}
	return batch
}

func (l *lane[T]) send(batch []*item[T]) {
	r, err := l.request(batch)
	if err != nil {
		v := verdict{kind: notDone, err: err} // Another item in the batch may be the cause.
		if len(batch) == 1 {
			v.kind = hopeless
		}
		l.answerAll(batch, v)
		return
	}
	n := l.c.nodes.pick(time.Now(), batch[0].avoid)
	delay := maxProbeDelay
	for _, it := range batch {
		delay = min(delay, it.probeDelay)
	}
	a := l.c.send(l.c.life, n, r, delay)
	v := a.judge(n)
	switch {
	case v.kind != done:
		l.answerAll(batch, v)
	case len(batch) == 1:
		batch[0].answer(v, &a)
	default:
		l.distribute(batch, v, &a)
	}
}

// buildRequest returns the request for a batch. Its timeout lasts until the latest deadline of any item.
func (l *lane[T]) request(batch []*item[T]) (r *request, err error) {
	until := batch[0].deadline
	if len(batch) == 1 {
		r, err = l.kind.single(batch[0].value)
	} else {
		values := make([]T, len(batch))
		for i, it := range batch {
			values[i] = it.value
			if it.deadline.After(until) {
				until = it.deadline
			}
		}
		r, err = l.kind.batch(values)
	}
	if err == nil {
		r.timeout = time.Until(until)
	}
	return r, err
}

// completeAll gives all items of a batch the same result.
func (l *lane[T]) answerAll(batch []*item[T], v verdict) {
	for _, it := range batch {
		it.verdict = v
		close(it.answered)
	}
}

// completeFromResponse completes an item with the successful response to a request that contained only this item.
func (it *item[T]) answer(v verdict, a *answer) {
	it.verdict = v
	it.result = decodeResponse[api.Reservation](&it.verdict, a.body)
	close(it.answered)
}

// completeFromBatchResponse gives each item of a batch its own result from the response.
func (l *lane[T]) distribute(batch []*item[T], v verdict, a *answer) {
	all := decodeResponse[api.BatchAnswer](&v, a.body)
	if v.kind == done && len(all.Results) != len(batch) {
		v.kind = unknown
		v.err = fmt.Errorf("invalid batch response: got %d results for %d items", len(all.Results), len(batch))
	}
	if v.kind != done {
		l.answerAll(batch, v)
		return
	}
	for i, it := range batch {
		r := &all.Results[i]
		it.verdict, it.result = v, r.Reservation
		switch {
		case r.Status/100 != 2 && r.Problem != nil:
			it.verdict.kind, it.verdict.problem = kindOf(r.Status), r.Problem
		case r.Status/100 != 2 || !hasRequiredFields(r.Reservation):
			it.verdict.kind = unknown
			it.verdict.err = fmt.Errorf("invalid batch response: a result with status %d has no reservation or problem", r.Status)
		}
		close(it.answered)
	}
}

// newPost returns a POST request whose body is document as JSON. If document is nil, the request has no body.
func newPost(path, key string, document any) (*request, error) {
	if strings.ContainsFunc(key, unicode.IsControl) {
		return nil, fmt.Errorf("invalid idempotency key %q: it must not contain control characters", key)
	}
	r := &request{method: http.MethodPost, path: path, key: key}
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
