package exporter

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sort"
	"time"

	"stockade/router/api"
)

const (
	// maxConcurrentDeliveries limits the requests in flight. Retries get only half of them, so that events which
	// always time out cannot block the others.
	maxConcurrentDeliveries = 32
	maxConcurrentRetries    = maxConcurrentDeliveries / 2

	// The delay before an event's retry doubles from minRetryDelay to maxRetryDelay.
	minRetryDelay = time.Second
	maxRetryDelay = 10 * time.Minute

	// The queue is full at fullQueueWeight. The room up to maxQueueWeight is for probes and resent events. An event
	// weighs 1, and 1 more for each bytesPerWeight.
	fullQueueWeight = 5000
	maxQueueWeight  = 2 * fullQueueWeight
	bytesPerWeight  = 2 << 10

	// probeFullQueueAfter is how long a full queue waits for a success before it tries new events. Only a new event can
	// distinguish an outage from a queue of events that the receiver always rejects.
	probeFullQueueAfter = workingWindow / 2

	// abandonAfter and abandonAfterIfFull are the ages at which a failing event is abandoned. An event can reach these
	// ages while it waits behind another one, so it must also have failed minFailuresToAbandon times itself.
	abandonAfter         = 3 * 24 * time.Hour
	abandonAfterIfFull   = time.Hour
	minFailuresToAbandon = 3
)

// deliveryQueue decides when each event of a webhook is sent, retried or abandoned. It does no I/O, and is not safe for
// concurrent use.
//
// Every event up to cursor is delivered, in a lane, or abandoned. An event enters its lane only when a request could
// start, so a backlog stays in the cluster and the state file stays small.
type deliveryQueue struct {
	pacer *pacer

	cursor         string
	incoming       []api.Event // The events after cursor.
	incomingCursor string      // The cursor after incoming.

	// Each lane is in ready, in retries, or has a request in flight.
	lanes   map[string]*lane // By ordering key.
	ready   []*lane
	retries []*lane // Sorted by retryAt.
	weight  int

	inFlight, retriesInFlight int

	// The file of abandoned events does not have these changes yet.
	abandoned    []api.Event
	erasedBuyers buyerSet
}

// lane holds the undelivered events of one reservation, SKU or buyer, in order.
type lane struct {
	events      []queuedEvent
	lastSuccess time.Duration // On the clock pacer.workingTime.
	failures    int           // How often the first event has failed, not counting outages.
	retryAt     time.Time
}

type queuedEvent struct {
	api.Event
	queuedAt time.Duration // On the clock pacer.workingTime.
}

// attempt is a request for the first event of a lane.
type attempt struct {
	event   api.Event
	lane    *lane
	isRetry bool
}

func newDeliveryQueue(p *pacer, state webhookState, now time.Time) *deliveryQueue {
	q := &deliveryQueue{pacer: p, cursor: state.cursor, lanes: make(map[string]*lane), erasedBuyers: make(buyerSet)}
	q.restore(now, state.events)
	return q
}

// restore adds events from a file. They are due at once, and are paced as retries.
func (q *deliveryQueue) restore(now time.Time, events []storedEvent) {
	for _, e := range events {
		q.erasedBuyers.eraseFrom(&e.Event)
		age := time.Duration(e.FailingSeconds) * time.Second
		if l, isNew := q.enqueue(&e.Event, q.pacer.workingTime-age); isNew {
			q.scheduleRetry(l, now)
		}
	}
}

// offer provides the next events of the stream. The previous ones must have left q.incoming.
func (q *deliveryQueue) offer(events []api.Event, after string) {
	q.incoming = events
	q.incomingCursor = after
	if len(events) == 0 {
		q.cursor = after
	}
}

// eraseBuyers removes buyer IDs from the queued events, which may be delivered after the event of the erasure.
func (q *deliveryQueue) eraseBuyers(buyers buyerSet) {
	if len(buyers) == 0 {
		return
	}
	for buyer := range buyers {
		q.erasedBuyers[buyer] = true
	}
	for _, l := range q.lanes {
		for i := range l.events {
			buyers.eraseFrom(&l.events[i].Event)
		}
	}
}

// next returns a request that may start now, or nil. The caller reports its outcome with succeed or fail.
func (q *deliveryQueue) next(now time.Time) *attempt {
	if q.inFlight == maxConcurrentDeliveries || now.Before(q.pacer.pausedUntil) {
		return nil
	}
	isRetryDue := len(q.retries) > 0 && !now.Before(q.retries[0].retryAt)
	if isRetryDue && q.retriesInFlight < maxConcurrentRetries && q.pacer.takeRetry(now) {
		return q.start(popFront(&q.retries), true)
	}
	weightLimit := fullQueueWeight
	if q.pacer.isOverloaded || q.isFull() && !q.pacer.hasSucceededWithin(now, probeFullQueueAfter) {
		if len(q.ready)+len(q.incoming) == 0 || !q.pacer.takeProbe(now) {
			return nil
		}
		weightLimit = maxQueueWeight
	}
	for len(q.ready) == 0 && len(q.incoming) > 0 && q.weight < weightLimit {
		q.admitEvent(now)
	}
	if len(q.ready) == 0 {
		return nil
	}
	return q.start(popFront(&q.ready), false)
}

// succeed records that the receiver has accepted an event.
func (q *deliveryQueue) succeed(now time.Time, a *attempt) {
	q.finish(a)
	q.pacer.recordSuccess(now)
	a.lane.lastSuccess = q.pacer.workingTime
	q.removeFirstEvent(a.lane)
}

// fail records a failed request. It schedules a retry, or abandons the event.
func (q *deliveryQueue) fail(now time.Time, a *attempt, failure *deliveryError) (retryIn time.Duration, isAbandoned bool) {
	q.finish(a)
	q.pacer.recordFailure(now, failure, a.isRetry)
	l := a.lane
	delay := minRetryDelay
	if !q.pacer.isDown(now) { // An outage is not the event's fault, and the pacer spaces its retries.
		delay = min(minRetryDelay<<min(l.failures, 16), maxRetryDelay)
		l.failures++
		if q.shouldAbandon(now, l) {
			q.abandoned = append(q.abandoned, q.removeFirstEvent(l))
			return 0, true
		}
	}
	delay = jitter(delay)
	q.scheduleRetry(l, now.Add(delay))
	return delay, false
}

func (q *deliveryQueue) shouldAbandon(now time.Time, l *lane) bool {
	limit := abandonAfter
	if q.isFull() {
		limit = abandonAfterIfFull
	}
	return q.age(l, 0) >= limit && l.failures >= minFailuresToAbandon && q.pacer.hasSucceededWithin(now, workingWindow)
}

// age returns how long event i of a lane has been stuck while the receiver accepted other events.
func (q *deliveryQueue) age(l *lane, i int) time.Duration {
	return max(q.pacer.workingTime-max(l.events[i].queuedAt, l.lastSuccess), 0)
}

func (q *deliveryQueue) isFull() bool { return q.weight >= fullQueueWeight }

// oldestTimestamp returns the timestamp of the oldest event in a lane, or zero if there is none.
func (q *deliveryQueue) oldestTimestamp() (oldest time.Time) {
	for _, l := range q.lanes {
		oldest = earliest(oldest, l.events[0].Timestamp.Time())
	}
	return oldest
}

// state returns the contents of the state file, which include the events in flight.
func (q *deliveryQueue) state() webhookState {
	state := webhookState{cursor: q.cursor}
	for _, l := range q.lanes {
		for i := range l.events {
			state.events = append(state.events, storedEvent{l.events[i].Event, int64(q.age(l, i) / time.Second)})
		}
	}
	return state
}

// admitEvent moves the first incoming event into its lane, and advances the cursor.
func (q *deliveryQueue) admitEvent(now time.Time) {
	e := popFront(&q.incoming)
	q.cursor = cmp.Or(e.Cursor, q.cursor)
	if len(q.incoming) == 0 {
		q.cursor = q.incomingCursor
	}
	if l, isNew := q.enqueue(&e, q.pacer.workingTimeAt(now)); isNew {
		q.ready = append(q.ready, l)
	}
}

// enqueue appends an event to its lane, without its cursor. The caller must schedule a new lane.
func (q *deliveryQueue) enqueue(e *api.Event, queuedAt time.Duration) (l *lane, isNew bool) {
	key := orderingKey(e)
	l, exists := q.lanes[key]
	if !exists {
		l = &lane{lastSuccess: queuedAt}
		q.lanes[key] = l
	}
	queued := queuedEvent{*e, queuedAt}
	queued.Cursor = ""
	l.events = append(l.events, queued)
	q.weight += eventWeight(e)
	return l, !exists
}

// removeFirstEvent removes and returns the first event of a lane, and schedules the next one.
func (q *deliveryQueue) removeFirstEvent(l *lane) api.Event {
	e := popFront(&l.events).Event
	q.weight -= eventWeight(&e)
	l.failures = 0
	if len(l.events) == 0 {
		delete(q.lanes, orderingKey(&e))
	} else {
		q.ready = append(q.ready, l)
	}
	return e
}

func (q *deliveryQueue) scheduleRetry(l *lane, at time.Time) {
	l.retryAt = at
	i := sort.Search(len(q.retries), func(i int) bool { return q.retries[i].retryAt.After(at) })
	q.retries = slices.Insert(q.retries, i, l)
}

func (q *deliveryQueue) start(l *lane, isRetry bool) *attempt {
	q.inFlight++
	if isRetry {
		q.retriesInFlight++
	}
	return &attempt{event: l.events[0].Event, lane: l, isRetry: isRetry}
}

func (q *deliveryQueue) finish(a *attempt) {
	q.inFlight--
	if a.isRetry {
		q.retriesInFlight--
	}
}

func eventWeight(e *api.Event) int { return 1 + int(estimateBytes(e)/bytesPerWeight) }

// popFront removes and returns the first element of a list.
func popFront[T any](list *[]T) T {
	first := (*list)[0]
	clear((*list)[:1]) // The array must not keep the element alive.
	*list = (*list)[1:]
	return first
}

// jitter changes a delay randomly by up to a quarter, so that retries do not all happen at the same time.
func jitter(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2+1) }

// orderingKey returns the key within which events must be delivered in order: the event's SKU, reservation ID or
// buyer ID.
func orderingKey(e *api.Event) string {
	switch d := &e.Data; {
	case d.SKU != nil:
		return "sku " + d.SKU.SKU
	case d.Reservation != nil:
		return d.Reservation.ID
	case d.Receipt != nil:
		return d.Receipt.ID
	}
	return e.Data.BuyerID
}
