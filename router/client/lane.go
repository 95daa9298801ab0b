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

// laneKind makes the requests of a lane.
type laneKind[T any] interface {
	// single makes the request for one item.
	single(item T) (*request, error)
	// batch makes the request for several items.
	batch(items []T) (*request, error)
}

// A lane lets calls of one kind share requests. At most most requests are in flight; items
// that arrive meanwhile form the next ones, of at most size items. It is safe for
// concurrent use; each request has a goroutine.
type lane[T any] struct {
	c    *Client
	kind laneKind[T]
	size int
	most int

	mu      sync.Mutex
	waiting []*item[T]
	out     int // sending goroutines
}

// item is one attempt of one call.
type item[T any] struct {
	value    T
	deadline time.Time
	avoid    *node
	sent     bool          // guarded by lane.mu
	answered chan struct{} // closed once the following fields are set
	verdict  verdict
	result   *api.Reservation

	probeDelay time.Duration // The probe delay of the call. A batch uses the shortest of its items.
}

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

// withdraw removes an item, unless it was sent already.
func (l *lane[T]) withdraw(it *item[T]) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if it.sent {
		return false
	}
	it.sent = true // prevents sending
	return true
}

// run sends batches until no item waits.
func (l *lane[T]) run() {
	for batch := l.next(); len(batch) > 0; batch = l.next() {
		l.send(batch)
	}
}

// next returns the next batch. If there is none, it removes the caller from out.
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
		v := verdict{kind: notDone, err: err} // another item may be the cause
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

// answerAll gives all items of a batch the same verdict.
func (l *lane[T]) answerAll(batch []*item[T], v verdict) {
	for _, it := range batch {
		it.verdict = v
		close(it.answered)
	}
}

// answer evaluates the answer to a request of one item.
func (it *item[T]) answer(v verdict, a *answer) {
	it.verdict = v
	it.result = decodeResponse[api.Reservation](&it.verdict, a.body)
	close(it.answered)
}

// distribute gives each item of a batch its own result.
func (l *lane[T]) distribute(batch []*item[T], v verdict, a *answer) {
	all := decodeResponse[api.BatchAnswer](&v, a.body)
	if v.kind == done && len(all.Results) != len(batch) {
		v.kind, v.err = unknown, fmt.Errorf("invalid batch response: got %d results for %d items", len(all.Results), len(batch))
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
			it.verdict.kind, it.verdict.err = unknown, fmt.Errorf("invalid batch response: a result with status %d has no reservation or problem", r.Status)
		}
		close(it.answered)
	}
}

// newPost makes a POST request with a JSON document.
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
