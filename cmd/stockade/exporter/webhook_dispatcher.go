package exporter

import (
	"context"
	"errors"
	"sync"
	"time"

	"stockade/internal/sleep"
	"stockade/router/api"
)

const (
	// Each save rewrites the state file, so the pause after a save grows with the number of events. A crash repeats the
	// deliveries since the last save.
	minSavePause       = 100 * time.Millisecond
	savePausePerWeight = 200 * time.Microsecond
	// filePollInterval is how often the exporter looks for new secrets and for a request to resend events.
	filePollInterval = time.Second
	// resendWeight limits the abandoned events that return to the queue at once. It leaves room for probes.
	resendWeight = (maxQueueWeight - fullQueueWeight) / 2
)

// dispatcher does the I/O for the deliveryQueue of an open Webhook. Its goroutines stop when ctx is done.
type dispatcher struct {
	webhook       *Webhook
	abandonedFile abandonedFile
	ctx           context.Context
	stop          context.CancelCauseFunc
	goroutines    sync.WaitGroup

	attempts chan *attempt // It has room for all requests that the queue allows.
	admitted chan struct{} // Signals that the queue has taken all incoming events.
	changed  chan struct{} // Signals that the state file is out of date.
	// canSave is false after close, and after a failed save, which may have lost events that the state file still has.
	canSave bool

	mu          sync.Mutex
	queue       *deliveryQueue
	signingKeys [][]byte
}

func startDispatcher(ctx context.Context, h *Webhook, queue *deliveryQueue, signingKeys [][]byte) *dispatcher {
	ctx, stop := context.WithCancelCause(ctx)
	d := &dispatcher{
		webhook:       h,
		abandonedFile: abandonedFileOf(h.StateFile),
		ctx:           ctx,
		stop:          stop,
		attempts:      make(chan *attempt, maxConcurrentDeliveries),
		admitted:      make(chan struct{}, 1),
		changed:       make(chan struct{}, 1),
		canSave:       true,
		queue:         queue,
		signingKeys:   signingKeys,
	}
	for range maxConcurrentDeliveries {
		d.goroutines.Go(d.sendAttempts)
	}
	d.goroutines.Go(d.dispatchPeriodically)
	d.goroutines.Go(func() { stop(d.maintainFiles()) })
	return d
}

// close stops the goroutines, and saves the state. Further calls do nothing.
func (d *dispatcher) close() (err error) {
	d.stop(nil)
	d.goroutines.Wait()
	if d.canSave && len(d.changed) > 0 {
		err = d.save()
	}
	d.canSave = false
	return err
}

// add gives events to the queue, and waits until it has taken them all.
func (d *dispatcher) add(ctx context.Context, events []api.Event, after string, erased buyerSet) error {
	d.update(func(time.Time) {
		d.queue.eraseBuyers(erased)
		d.queue.offer(events, after)
	})
	if len(events) == 0 {
		return nil
	}
	select {
	case <-d.admitted:
		return nil
	case <-d.ctx.Done():
		return context.Cause(d.ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// update changes the queue, starts the requests that the change allows, and schedules a save.
func (d *dispatcher) update(change func(now time.Time)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	change(now)
	d.dispatch(now)
	notify(d.changed)
}

// dispatch starts all requests that the queue allows. The caller holds mu.
func (d *dispatcher) dispatch(now time.Time) {
	hadIncoming := len(d.queue.incoming) > 0
	for a := d.queue.next(now); a != nil; a = d.queue.next(now) {
		d.attempts <- a
	}
	if hadIncoming && len(d.queue.incoming) == 0 {
		notify(d.admitted)
	}
}

// dispatchPeriodically starts the requests that were waiting for a time.
func (d *dispatcher) dispatchPeriodically() {
	for sleep.For(d.ctx, minBackoff) {
		d.mu.Lock()
		d.dispatch(time.Now())
		d.mu.Unlock()
	}
}

func (d *dispatcher) sendAttempts() {
	for d.ctx.Err() == nil {
		select {
		case a := <-d.attempts:
			d.send(a)
		case <-d.ctx.Done():
		}
	}
}

// send sends one request, and reports its outcome to the queue.
func (d *dispatcher) send(a *attempt) {
	d.mu.Lock()
	keys := d.signingKeys
	d.mu.Unlock()
	h := d.webhook
	err := h.send(d.ctx, &a.event, keys)
	if err == nil {
		h.delivered.Add(1)
		d.update(func(now time.Time) { d.queue.succeed(now, a) })
		return
	}
	failure, canRetry := errors.AsType[*deliveryError](err)
	if !canRetry || d.ctx.Err() != nil {
		d.stop(err) // The event stays in its lane.
		return
	}
	var retryIn time.Duration
	var isAbandoned bool
	d.update(func(now time.Time) { retryIn, isAbandoned = d.queue.fail(now, a, failure) })
	if isAbandoned {
		h.Log.Error("giving up on webhook delivery; fix the endpoint, and run 'stockade events resend'", "event", a.event.ID, "error", err, "kept_in", d.abandonedFile.path)
	} else {
		h.Log.Warn("webhook delivery failed; retrying", "event", a.event.ID, "error", err, "retry_in", retryIn.Round(time.Millisecond).String())
	}
}

// maintainFiles does all file I/O, so that a slow disk delays no request.
func (d *dispatcher) maintainFiles() error {
	poll := time.NewTicker(filePollInterval)
	defer poll.Stop()
	for {
		select {
		case <-d.changed:
			if err := d.save(); err != nil {
				return err
			}
			sleep.For(d.ctx, minSavePause+time.Duration(d.queueWeight())*savePausePerWeight)
		case <-poll.C:
			if err := errors.Join(d.reloadSigningKeys(), d.startRequestedResend(), d.continueResend()); err != nil {
				return err
			}
		case <-d.ctx.Done():
			return nil
		}
	}
}

// save stores the queue. An abandoned event is durable in its own file before it leaves the state file.
func (d *dispatcher) save() (err error) {
	defer func() { d.canSave = err == nil }()
	d.mu.Lock()
	state := d.queue.state()
	abandoned, erased := d.queue.abandoned, d.queue.erasedBuyers
	d.queue.abandoned, d.queue.erasedBuyers = nil, make(buyerSet)
	d.mu.Unlock()
	if err := d.abandonedFile.add(abandoned); err != nil {
		return err
	}
	d.webhook.abandoned.Add(int64(len(abandoned)))
	if err := d.abandonedFile.eraseBuyers(erased); err != nil {
		return err
	}
	return state.save(d.webhook.StateFile)
}

// startRequestedResend accepts a request to resend the events that are abandoned now. The resend omits the events that
// are abandoned later, because it would never end if the receiver still rejects them.
func (d *dispatcher) startRequestedResend() error {
	if !d.abandonedFile.isResendRequested() {
		return nil
	}
	if err := d.abandonedFile.removeRequest(); err != nil {
		return err
	}
	h := d.webhook
	var included, excluded, damaged int
	err := d.abandonedFile.scan(func(_ []byte, e *api.Event) bool {
		switch {
		case e == nil:
			damaged++
		case h.isExcluded(*e):
			excluded++
		default:
			included++
		}
		return true
	})
	h.eventsToResend = included
	if err != nil {
		d.cancelResend(err)
	}
	if damaged > 0 {
		h.Log.Error(d.abandonedFile.damageWarning())
	}
	if excluded > 0 {
		h.Log.Warn("not resending abandoned events that --types excludes", "events", excluded, "kept_in", d.abandonedFile.path)
	}
	return nil
}

// continueResend moves a portion of the abandoned events back into the queue. They are durable in the state file
// before they leave their own file.
func (d *dispatcher) continueResend() error {
	h := d.webhook
	if h.eventsToResend == 0 || d.queueWeight() >= fullQueueWeight {
		return nil
	}
	events, err := d.abandonedFile.readFirst(h.eventsToResend, resendWeight, h.isExcluded)
	if err != nil {
		d.cancelResend(err)
		return nil
	}
	if len(events) == 0 { // An operator has deleted the file.
		h.eventsToResend = 0
		return nil
	}
	h.Log.Info("resending abandoned events", "events", len(events), "remaining", h.eventsToResend-len(events))
	d.update(func(now time.Time) { d.queue.restore(now, events) })
	if err := d.save(); err != nil {
		return err
	}
	if err := d.abandonedFile.removeFirst(len(events), h.isExcluded); err != nil {
		return err
	}
	h.eventsToResend -= len(events)
	return nil
}

// cancelResend ends a resend whose file is unreadable. The other deliveries do not depend on that file.
func (d *dispatcher) cancelResend(err error) {
	d.webhook.eventsToResend = 0
	d.webhook.Log.Error("cannot read the abandoned events; fix the file, and run 'stockade events resend' again", "error", err)
}

func (d *dispatcher) reloadSigningKeys() error {
	keys, err := d.webhook.readSigningKeys()
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.signingKeys = keys
	return nil
}

func (d *dispatcher) queueWeight() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.queue.weight
}

func (d *dispatcher) oldestTimestamp() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.queue.oldestTimestamp()
}
