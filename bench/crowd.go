package bench

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// CrowdWorkload is the name of the workload that simulates a whole product drop.
const CrowdWorkload = "crowd"

const (
	// dropSKU is the index of the SKU that the crowd wants. The shoppers buy the shopperSKUs that follow it.
	dropSKU     = 0
	shopperSKUs = 10

	shopperInterval = 100 * time.Millisecond
	minPaymentTime  = 2 * time.Second
	maxPaymentTime  = 5 * time.Second
	waitForUnits    = 5 * time.Second

	// maxQuietPhaseAfterPeak outlasts the backlog of a Go client, whose calls time out after ten seconds.
	maxQuietPhaseAfterPeak = 12 * time.Second
	// minArrivalSleep saves CPU time at high rates, because each wakeup then starts several calls.
	minArrivalSleep = time.Millisecond
	// maxArrivalLag is how late a call may start. Later calls are not sent, so that a slow generator cannot prolong
	// the peak.
	maxArrivalLag = time.Second
)

// pickCrowdOperation returns a random operation with the frequencies of a drop.
func pickCrowdOperation(r *rand.Rand) operation {
	switch percentile := r.IntN(100); {
	case percentile < 55:
		return opAvailability
	case percentile < 89:
		return opReserve
	case percentile < 94:
		return opAdmission
	case percentile < 99:
		return opToken
	default:
		return opWait
	}
}

// call is one call of an application. It can take several attempts.
type call struct {
	op            operation
	due           time.Time
	skuIndex      int
	sku           string
	buyer         string        // It is also the idempotency key of a reservation.
	wait          time.Duration // How long a reservation waits for units.
	ttl           time.Duration // The TTL of a reservation.
	reservationID string        // The reservation to confirm.
}

// callResult is the result of a call after all of its attempts.
type callResult struct {
	outcome       Outcome
	cause         Cause // It can be empty if the outcome is Accepted or SoldOut.
	reservationID string
	untilTurn     time.Duration // How long a buyer who has asked for the turn must wait.
}

// sendFunc makes a call, and then frees the slot that was acquired for it.
type sendFunc func(call) callResult

// application is the software through which buyers reach the cluster. It is safe for concurrent use.
type application interface {
	// tryAcquire takes a slot for one call. It returns nil if no slot is free.
	tryAcquire(op operation) sendFunc
	// acquire waits for a slot. It has priority over tryAcquire.
	acquire() sendFunc
	close()
}

// crowdPhases divides a run into the peak and the quiet phases around it.
type crowdPhases struct {
	peakStart, peakEnd, end time.Time
}

func (p crowdPhases) isPeak(t time.Time) bool { return !t.Before(p.peakStart) && t.Before(p.peakEnd) }

// crowd generates the load of the crowd workload.
type crowd struct {
	crowdPhases
	cfg         *Config
	skus        []string
	buyerPrefix string
	accounts    *stockAccounts
	stats       *crowdStats
	crowdApp    application
	shopperApp  application
	turns       *turnQueue // It is nil without a draw.

	buyers *atomic.Int64 // The crowds of a run share it, so that they use different idempotency keys.
	calls  sync.WaitGroup

	ordersMu sync.Mutex
	orders   []string // The IDs of the reservations that a buyer has tried to confirm.
}

// run generates load until the last phase or ctx ends, and then waits for all calls.
func (c *crowd) run(ctx context.Context) {
	defer c.calls.Wait()
	c.calls.Go(func() { c.runShoppers(ctx) })
	if c.cfg.Arrivals == ClosedLoop {
		c.startClosedLoop(ctx, c.cfg.Connections)
		return
	}
	if c.turns != nil {
		c.calls.Go(func() { c.runTurns(ctx) })
	}
	random := rand.New(rand.NewPCG(c.cfg.Seed, 0))
	quietRate := c.cfg.Rate / saleOpeningRateFactor
	c.runOpenLoop(ctx, random, quietRate, time.Now(), c.peakStart)
	c.runOpenLoop(ctx, random, c.cfg.Rate, c.peakStart, c.peakEnd)
	c.runOpenLoop(ctx, random, quietRate, c.peakEnd, c.end)
}

// startClosedLoop starts callers that run until the last phase or ctx ends.
func (c *crowd) startClosedLoop(ctx context.Context, callers int) {
	for i := range callers {
		c.calls.Go(func() { c.runClosedLoop(ctx, rand.New(rand.NewPCG(c.cfg.Seed, uint64(i)))) })
	}
}

// pickCall returns the first call of a new visitor.
func (c *crowd) pickCall(random *rand.Rand, due time.Time) call {
	k := call{op: pickCrowdOperation(random), due: due}
	if c.turns != nil {
		return inDraw(k)
	}
	return k
}

// runClosedLoop makes one call after the other. Its calls never wait for units, and its winners pay in the
// background, because an idle connection would understate the capacity.
func (c *crowd) runClosedLoop(ctx context.Context, random *rand.Rand) {
	for ctx.Err() == nil && time.Now().Before(c.end) {
		c.perform(ctx, c.crowdApp.acquire(), c.pickCall(random, time.Now()))
	}
}

// runOpenLoop starts the crowd's calls of one phase when they are due.
func (c *crowd) runOpenLoop(ctx context.Context, random *rand.Rand, rate float64, start, end time.Time) {
	arrivals := newOpenLoop(random, c.cfg.Arrivals, rate, end.Sub(start), nil)
	for {
		a, ok := arrivals.next(0)
		due := start.Add(a.due)
		if !ok || !sleepUntil(ctx, due) {
			return
		}
		k := c.pickCall(random, due)
		if k.op == opWait {
			k.wait = waitForUnits
		}
		c.startOrDrop(ctx, k)
	}
}

func (c *crowd) startOrDrop(ctx context.Context, k call) {
	var send sendFunc
	lag := time.Since(k.due)
	if lag <= maxArrivalLag {
		send = c.crowdApp.tryAcquire(k.op)
	}
	if send == nil {
		cause := causeNoFreeWorker
		if lag > maxArrivalLag || c.cfg.UseGoClient {
			cause = causeGeneratorBehind
		}
		c.stats.recorder.workerWakeDelay.record(lag)
		c.stats.record(k, callResult{outcome: GaveUp, cause: cause}, time.Now())
		return
	}
	c.calls.Go(func() {
		c.stats.recorder.workerWakeDelay.record(time.Since(k.due))
		c.perform(ctx, send, k)
	})
}

// runShoppers reserves the other SKUs at a constant rate during all phases.
func (c *crowd) runShoppers(ctx context.Context) {
	due := time.Now()
	for n := 0; due.Before(c.end) && sleepUntil(ctx, due); n++ {
		k := call{op: opShopperReserve, due: due, skuIndex: dropSKU + 1 + n%shopperSKUs}
		c.calls.Go(func() { c.perform(ctx, c.shopperApp.acquire(), k) })
		due = due.Add(shopperInterval)
	}
}

// perform makes a call and records its result. A call without a buyer gets a new one. A buyer who gets a unit goes on
// to pay.
func (c *crowd) perform(ctx context.Context, send sendFunc, k call) {
	k.sku = c.skus[k.skuIndex]
	k.ttl = c.cfg.reservationTTL()
	if k.buyer == "" {
		k.buyer = c.buyerPrefix + strconv.FormatInt(c.buyers.Add(1), 36)
	}
	sent := time.Now()
	result := send(k)
	c.stats.record(k, result, time.Now())
	if c.turns != nil {
		c.followDraw(k, result)
	}
	if !k.op.reserves() {
		return
	}
	c.accounts.recordReserve([]int{k.skuIndex}, result.outcome, sent)
	if result.outcome == Accepted {
		c.calls.Go(func() { c.payAndConfirm(ctx, k.skuIndex, result.reservationID) })
	}
}

// payAndConfirm confirms a reservation after the time that a payment takes. If the run ends before the payment, the
// reservation stays open.
func (c *crowd) payAndConfirm(ctx context.Context, skuIndex int, reservationID string) {
	paid := time.Now().Add(minPaymentTime + rand.N(maxPaymentTime-minPaymentTime))
	if paid.After(c.end) || !sleepUntil(ctx, paid) {
		return
	}
	app, op := c.shopperApp, opShopperConfirm
	if skuIndex == dropSKU {
		app, op = c.crowdApp, opConfirm
	}
	c.recordOrder(reservationID)
	k := call{op: op, due: paid, reservationID: reservationID}
	send := app.acquire()
	result := send(k)
	c.stats.record(k, result, time.Now())
	c.accounts.recordFollowUp(followUp{action: Confirm, skus: []int{skuIndex}}, result.outcome)
}

func (c *crowd) recordOrder(reservationID string) {
	c.ordersMu.Lock()
	defer c.ordersMu.Unlock()
	c.orders = append(c.orders, reservationID)
}

// sleepUntil waits until the given time. It returns false if ctx has ended.
func sleepUntil(ctx context.Context, t time.Time) bool {
	if remaining := time.Until(t); remaining > 0 {
		select {
		case <-time.After(max(remaining, minArrivalSleep)):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
