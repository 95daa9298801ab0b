package bench

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"stockade/router/api"
	"stockade/router/client"
)

// driver generates the load for one phase of a run, which is either the warm-up or the measurement.
type driver struct {
	cfg              *Config
	workload         *Workload
	keyPrefix        string     // The prefix of the idempotency keys.
	oneUnitLineBySKU []api.Line // A line with one unit for each SKU.
	batchSize        int
	schedule         schedule
	recorder         *recorder
	accounts         *stockAccounts
	client           *client.Client // If it is nil, the workers send raw HTTP requests.
	seed             uint64

	startedAt        time.Time
	stopped          atomic.Bool
	dueFollowUps     chan followUp
	pendingFollowUps sync.WaitGroup // Counts the follow-ups that have not completed.
}

// followUp is a scheduled confirm or cancel request for a reservation.
type followUp struct {
	reservationID string
	action        BuyerAction
	skus          []int
	due           time.Time
}

// followUpQueueSize is the capacity of the queue of due follow-ups. Further follow-ups wait in their timers'
// goroutines.
const followUpQueueSize = 1024

// run sends reservations until the schedule or ctx ends, and waits for their responses. The caller must then call the
// returned function, which waits for the remaining follow-ups.
func (d *driver) run(ctx context.Context) (awaitFollowUps func()) {
	stop := context.AfterFunc(ctx, func() { d.stopped.Store(true) })
	defer stop()
	d.dueFollowUps = make(chan followUp, followUpQueueSize)
	var workers, followers sync.WaitGroup
	for i := range d.cfg.Connections {
		workers.Go(d.newWorker(i).run)
		if d.workload.hasFollowUps {
			followers.Go(d.newWorker(i).runFollowUps)
		}
	}
	workers.Wait()
	return func() {
		d.pendingFollowUps.Wait()
		close(d.dueFollowUps)
		followers.Wait()
	}
}

// worker sends requests sequentially on its own connection.
type worker struct {
	*driver
	index     int
	rand      *rand.Rand
	skuPool   skuPool
	conn      *conn
	batchSKUs [][]int // The SKUs of each reservation in the current batch.
}

func (d *driver) newWorker(index int) *worker {
	w := &worker{driver: d, index: index, rand: rand.New(rand.NewPCG(d.seed, uint64(index))), conn: newConn(d.cfg, index)}
	w.skuPool = skuPool{skuCount: len(d.oneUnitLineBySKU), cartSize: d.cfg.CartSize, pickZipf: newZipfPicker(w.rand, len(d.oneUnitLineBySKU))}
	return w
}

func oneUnitLines(skus []string) []api.Line {
	units := make([]api.Line, len(skus))
	for i, name := range skus {
		units[i] = api.Line{SKU: name, Quantity: 1}
	}
	return units
}

// run sends requests when they are due.
func (w *worker) run() {
	defer w.conn.close()
	for !w.stopped.Load() {
		a, ok := w.schedule.next(time.Since(w.startedAt))
		if !ok || !w.waitUntilDue(a) {
			return
		}
		w.recorder.offeredReservations.Add(int64(w.batchSize))
		switch waited := time.Since(w.startedAt) - a.due; {
		case waited > w.cfg.MaxConnectionWait: // The simulated buyer has given up.
			w.recorder.record(w.index, opReserve, GaveUp, waited, int64(w.batchSize))
		case w.batchSize > 1:
			w.sendBatch(a)
		default:
			w.sendSingle(a)
		}
	}
}

// waitUntilDue waits until an arrival is due. It returns false if the run is stopped during the wait.
func (w *worker) waitUntilDue(a arrival) bool {
	early := a.due - time.Since(w.startedAt)
	if early <= 0 {
		if w.cfg.Arrivals != ClosedLoop {
			w.recorder.requestsWithoutIdleConn.Add(1)
		}
		return true
	}
	for ; early > 0 && !w.stopped.Load(); early = a.due - time.Since(w.startedAt) {
		time.Sleep(min(early, stopPollInterval))
	}
	w.recorder.workerWakeDelay.record(-early)
	return !w.stopped.Load()
}

// stopPollInterval is how often a waiting worker checks whether the run was stopped.
const stopPollInterval = 100 * time.Millisecond

// sendSingle sends a request for one reservation, records the outcome, and schedules any follow-up.
func (w *worker) sendSingle(a arrival) {
	picked := w.workload.pickSKUs(w.rand, &w.skuPool)
	action, think := w.workload.pickAction(w.rand)
	ttl := w.cfg.reservationTTL()
	if action == LetExpire {
		ttl = abandonedReservationTTL
	}
	key := w.idempotencyKey(a.sequence, -1)
	sent := time.Now()
	r := w.reserve(key, picked, ttl, w.remainingTimeout(a))
	o := r.outcomes[0]
	w.recorder.record(w.index, opReserve, o, time.Since(w.startedAt)-a.due, 1)
	w.accounts.recordReserve(picked, o, sent)
	if o != Accepted {
		return
	}
	if w.cfg.RetryFraction > 0 && r.reservationID != "" && w.rand.Float64() < w.cfg.RetryFraction {
		w.retryAccepted(key, picked, ttl, r.reservationID)
	}
	switch action {
	case LetExpire:
		w.accounts.recordAbandoned(picked, time.Now().Add(abandonedReservationTTL))
	case Confirm, Cancel:
		w.scheduleFollowUp(followUp{reservationID: r.reservationID, action: action, skus: picked, due: time.Now().Add(think)})
	}
}

// remainingTimeout returns the time until a request's deadline, which counts from when the request was due.
func (w *worker) remainingTimeout(a arrival) time.Duration {
	return w.cfg.Timeout - max(0, time.Since(w.startedAt)-a.due)
}

// reserve requests one reservation, either with a raw HTTP request or through the Go client.
func (w *worker) reserve(key string, picked []int, ttl, timeout time.Duration) response {
	lines := w.linesOf(picked)
	if w.client != nil {
		return w.reserveWithClient(key, lines, ttl, timeout)
	}
	w.conn.encodeReserve(lines, ttl)
	return w.conn.post(pathReservations, key, 1, timeout)
}

func (w *worker) linesOf(picked []int) []api.Line {
	lines := make([]api.Line, len(picked))
	for i, p := range picked {
		lines[i] = w.oneUnitLineBySKU[p]
	}
	return lines
}

// reserveWithClient requests one reservation through the Go client.
func (w *worker) reserveWithClient(key string, lines []api.Line, ttl, timeout time.Duration) response {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	q := api.ReserveRequest{TTLSeconds: int64(ttl / time.Second)}
	if len(lines) == 1 {
		q.SKU, q.Quantity = lines[0].SKU, lines[0].Quantity
	} else {
		q.Lines = lines
	}
	reservation, err := w.client.Reserve(ctx, key, q)
	r := w.conn.uniformResponse(1, outcomeOfError(err))
	if err == nil {
		r.reservationID = reservation.ID
	}
	return r
}

// outcomeOfError returns the outcome of a call of the Go client.
func outcomeOfError(err error) Outcome {
	switch {
	case err == nil:
		return Accepted
	case errors.Is(err, client.ErrUnknown):
		return Unknown
	case errors.Is(err, client.InsufficientStock):
		return SoldOut
	case errors.Is(err, client.ErrNothingDone):
		return NotExecuted
	default:
		return Rejected
	}
}

// retryAccepted sends an accepted reserve request again with the same key. If the response has a different
// reservation ID, the cluster has created a duplicate.
func (w *worker) retryAccepted(key string, picked []int, ttl time.Duration, id string) {
	sent := time.Now()
	r := w.reserve(key, picked, ttl, w.cfg.Timeout)
	w.recorder.record(w.index, opRetry, r.outcomes[0], time.Since(sent), 1)
	w.accounts.recordRetry(r.outcomes[0], r.reservationID != id)
}

// sendBatch sends a batch of reservations and records their outcomes.
func (w *worker) sendBatch(a arrival) {
	w.batchSKUs = w.batchSKUs[:0]
	for range w.batchSize {
		w.batchSKUs = append(w.batchSKUs, w.workload.pickSKUs(w.rand, &w.skuPool))
	}
	item := func(i int) (string, []api.Line) { return w.idempotencyKey(a.sequence, i), w.linesOf(w.batchSKUs[i]) }
	w.conn.encodeBatch(w.batchSize, item, w.cfg.reservationTTL())
	sent := time.Now()
	r := w.conn.post(pathReservations+"/batch", "", w.batchSize, w.remainingTimeout(a))
	took := time.Since(w.startedAt) - a.due
	var counts [outcomeCount]int64
	for i, o := range r.outcomes {
		counts[o]++
		w.accounts.recordReserve(w.batchSKUs[i], o, sent)
	}
	for o, n := range counts {
		w.recorder.record(w.index, opReserve, Outcome(o), took, n)
	}
}

// idempotencyKey returns the key of an item in request n. The item is -1 if the request is not a batch. The key is
// empty if the run uses no keys.
func (w *worker) idempotencyKey(n int64, item int) string {
	if !w.cfg.UseIdempotencyKeys {
		return ""
	}
	b := append(make([]byte, 0, 48), w.keyPrefix...)
	b = strconv.AppendInt(b, n, 36)
	if item >= 0 {
		b = strconv.AppendInt(append(b, '.'), int64(item), 36)
	}
	return string(b)
}

// scheduleFollowUp queues a follow-up when it becomes due.
func (w *worker) scheduleFollowUp(f followUp) {
	w.pendingFollowUps.Add(1)
	time.AfterFunc(time.Until(f.due), func() { w.dueFollowUps <- f })
}

// runFollowUps sends queued follow-ups until the queue is closed.
func (w *worker) runFollowUps() {
	defer w.conn.close()
	for f := range w.dueFollowUps {
		verb, op := "/confirm", opConfirm
		if f.action == Cancel {
			verb, op = "/cancel", opCancel
		}
		w.conn.requestBody = w.conn.requestBody[:0]
		r := w.conn.post(pathReservations+"/"+f.reservationID+verb, "", 1, w.cfg.Timeout)
		w.recorder.record(w.index, op, r.outcomes[0], time.Since(f.due), 1)
		w.accounts.recordFollowUp(f, r.outcomes[0])
		w.pendingFollowUps.Done()
	}
}
