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
	cfg      *Config
	workload *Workload
	prefix   string     // The prefix of the idempotency keys.
	units    []api.Line // A line with one unit for each SKU.
	batch    int
	schedule schedule
	rec      *recorder
	books    *books
	client   *client.Client // If it is nil, the workers send raw HTTP requests.
	seed     uint64

	began   time.Time
	stopped atomic.Bool
	later   chan followUp
	pending sync.WaitGroup // Counts the follow-ups that have not completed.
}

// followUp is a scheduled confirm or cancel request for a reservation.
type followUp struct {
	id   string
	fate Fate
	skus []int
	due  time.Time
}

// followUpQueueSize is the capacity of the queue of due follow-ups. Further follow-ups wait in their timers'
// goroutines.
const laterRoom = 1024

// run sends requests until the schedule or ctx ends, and then waits for all responses and follow-ups.
func (d *driver) run(ctx context.Context) {
	stop := context.AfterFunc(ctx, func() { d.stopped.Store(true) })
	defer stop()
	d.later = make(chan followUp, laterRoom)
	var workers, followers sync.WaitGroup
	for i := range d.cfg.Connections {
		workers.Go(d.newWorker(i).run)
		if d.workload.followed {
			followers.Go(d.newWorker(i).follow)
		}
	}
	workers.Wait()
	d.pending.Wait()
	close(d.later)
	followers.Wait()
}

// worker sends requests sequentially on its own connection.
type worker struct {
	*driver
	no   int
	rand *rand.Rand
	menu menu
	conn *conn
	one  [][]int // The SKUs of each reservation in the current batch.
}

func (d *driver) newWorker(no int) *worker {
	w := &worker{driver: d, no: no, rand: rand.New(rand.NewPCG(d.seed, uint64(no))), conn: newConn(d.cfg, no)}
	w.menu = menu{n: len(d.units), cart: d.cfg.Cart, pick: zipf(w.rand, len(d.units))}
	return w
}

func unitsOf(skus []string) []api.Line {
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
		a, ok := w.schedule.next(time.Since(w.began))
		if !ok || !w.await(a) {
			return
		}
		w.rec.sent.Add(int64(w.batch))
		switch waited := time.Since(w.began) - a.due; {
		case waited > w.cfg.Patience: // The simulated buyer has given up.
			w.rec.record(w.no, reserving, GaveUp, waited, int64(w.batch))
		case w.batch > 1:
			w.many(a)
		default:
			w.single(a)
		}
	}
}

// waitUntilDue waits until an arrival is due. It returns false if the run is stopped during the wait.
func (w *worker) await(a arrival) bool {
	early := a.due - time.Since(w.began)
	if early <= 0 {
		if w.cfg.Arrivals != Closed {
			w.rec.crowded.Add(1)
		}
		return true
	}
	for ; early > 0 && !w.stopped.Load(); early = a.due - time.Since(w.began) {
		time.Sleep(min(early, stopEvery))
	}
	w.rec.wake.record(-early)
	return !w.stopped.Load()
}

// stopPollInterval is how often a waiting worker checks whether the run was stopped.
const stopEvery = 100 * time.Millisecond

// sendSingle sends a request for one reservation, records the outcome, and schedules any follow-up.
func (w *worker) single(a arrival) {
	picked := w.workload.lines(w.rand, &w.menu)
	fate, think := w.workload.fate(w.rand)
	ttl := hold
	if fate == Expire {
		ttl = shortHold
	}
	key := w.key(a.n, -1)
	sent := time.Now()
	r := w.reserve(key, picked, ttl, w.left(a))
	o := r.items[0]
	w.rec.record(w.no, reserving, o, time.Since(w.began)-a.due, 1)
	w.books.reserved(picked, o, sent)
	if o != Accepted {
		return
	}
	if w.cfg.Repeat > 0 && r.id != "" && w.rand.Float64() < w.cfg.Repeat {
		w.repeat(key, picked, ttl, r.id)
	}
	switch fate {
	case Expire:
		w.books.released(picked, time.Now().Add(shortHold))
	case Confirm, Cancel:
		w.think(followUp{id: r.id, fate: fate, skus: picked, due: time.Now().Add(think)})
	}
}

// remainingTimeout returns the time until a request's deadline, which counts from when the request was due.
func (w *worker) left(a arrival) time.Duration {
	return w.cfg.Timeout - max(0, time.Since(w.began)-a.due)
}

// reserve requests one reservation, either with a raw HTTP request or through the Go client.
func (w *worker) reserve(key string, picked []int, ttl, left time.Duration) reply {
	lines := w.linesOf(picked)
	if w.client != nil {
		return w.call(key, lines, ttl, left)
	}
	w.conn.writeReserve(lines, ttl)
	return w.conn.post(pathReservations, key, 1, left)
}

func (w *worker) linesOf(picked []int) []api.Line {
	lines := make([]api.Line, len(picked))
	for i, p := range picked {
		lines[i] = w.units[p]
	}
	return lines
}

// reserveWithClient requests one reservation through the Go client.
func (w *worker) call(key string, lines []api.Line, ttl, left time.Duration) reply {
	ctx, cancel := context.WithTimeout(context.Background(), left)
	defer cancel()
	q := api.ReserveRequest{TTLSeconds: int64(ttl / time.Second)}
	if len(lines) == 1 {
		q.SKU, q.Quantity = lines[0].SKU, lines[0].Quantity
	} else {
		q.Lines = lines
	}
	held, err := w.client.Reserve(ctx, key, q)
	switch {
	case err == nil:
		r := w.conn.all(1, Accepted)
		r.id = held.ID
		return r
	case errors.Is(err, client.InsufficientStock):
		return w.conn.all(1, SoldOut)
	case errors.Is(err, client.ErrNothingDone):
		return w.conn.all(1, NotDone)
	case errors.Is(err, client.ErrUnknown):
		return w.conn.all(1, Unknown)
	default:
		return w.conn.all(1, Rejected)
	}
}

// retryAccepted sends an accepted reserve request again with the same key. If the response has a different
// reservation ID, the cluster has created a duplicate.
func (w *worker) repeat(key string, picked []int, ttl time.Duration, id string) {
	sent := time.Now()
	r := w.reserve(key, picked, ttl, w.cfg.Timeout)
	w.rec.record(w.no, repeating, r.items[0], time.Since(sent), 1)
	w.books.repeated(r.items[0], r.id != id)
}

// sendBatch sends a batch of reservations and records their outcomes.
func (w *worker) many(a arrival) {
	w.one = w.one[:0]
	for range w.batch {
		w.one = append(w.one, w.workload.lines(w.rand, &w.menu))
	}
	w.conn.writeBatch(w.batch, func(i int) (string, []api.Line) { return w.key(a.n, i), w.linesOf(w.one[i]) }, hold)
	sent := time.Now()
	r := w.conn.post(pathReservations+"/batch", "", w.batch, w.left(a))
	took := time.Since(w.began) - a.due
	var counts [outcomes]int64
	for i, o := range r.items {
		counts[o]++
		w.books.reserved(w.one[i], o, sent)
	}
	for o, n := range counts {
		w.rec.record(w.no, reserving, Outcome(o), took, n)
	}
}

// idempotencyKey returns the key of an item in request n. The item is -1 if the request is not a batch. The key is
// empty if the run uses no keys.
func (w *worker) key(n int64, item int) string {
	if !w.cfg.Keyed {
		return ""
	}
	b := append(make([]byte, 0, 48), w.prefix...)
	b = strconv.AppendInt(b, n, 36)
	if item >= 0 {
		b = strconv.AppendInt(append(b, '.'), int64(item), 36)
	}
	return string(b)
}

// scheduleFollowUp queues a follow-up when it becomes due.
func (w *worker) think(f followUp) {
	w.pending.Add(1)
	time.AfterFunc(time.Until(f.due), func() { w.later <- f })
}

// runFollowUps sends queued follow-ups until the queue is closed.
func (w *worker) follow() {
	defer w.conn.close()
	for f := range w.later {
		verb, op := "/confirm", confirming
		if f.fate == Cancel {
			verb, op = "/cancel", canceling
		}
		w.conn.body = w.conn.body[:0]
		r := w.conn.post(pathReservations+"/"+f.id+verb, "", 1, w.cfg.Timeout)
		w.rec.record(w.no, op, r.items[0], time.Since(f.due), 1)
		w.books.followed(f, r.items[0])
		w.pending.Done()
	}
}
