package client

import (
	"math"
	"time"
)

// This file has the limits of each kind of request. DESIGN.md gives the reasons, and the limits of the other clients.

const (
	// lateResponseDelay is the time after which a batch or a shared read without a response lets the next one start, so
	// that a slow shard or node does not hold up the calls for the others.
	lateResponseDelay = 100 * time.Millisecond

	batchSlots         = 2
	maxBatchesInFlight = 16
	// maxCrowdCallsInFlight keeps the backlog of a crowd in the client, where it costs the cluster nothing. If that many
	// calls of a lane wait for a slow shard, its calls for other shards wait too.
	maxCrowdCallsInFlight = batchSlots * maxBatchCalls

	// maxRequestsInFlight lets a burst of about 140,000 calls finish within the default timeout at a round trip of 10 ms.
	maxRequestsInFlight      = 160
	maxLargeRequestsInFlight = 8

	// waitSlots reservations with wait_ms may look for a connection at a time. Any number may wait for units.
	waitSlots = 8
	// lastChanceDivisor gives the part of its timeout that a queued reservation with wait_ms keeps for an attempt without
	// a wait. The part is larger than the one in which a queuePolicy drops attempts.
	lastChanceDivisor = headroomDivisor - 1

	unlimited = math.MaxInt
)

// laneLimits are the fixed limits of a lane.
type laneLimits struct {
	slots       int
	slotTime    time.Duration // The time after which a request gives up its slot. If it is 0, the request keeps the slot.
	maxRequests int           // This limit includes the requests that have given up their slots.
	maxCalls    int           // The limit on the calls in those requests.

	vacatesOnConnection bool // A request needs its slot only until it has a connection.
	ordersByCallStart   bool // A call does not lose its position by making an attempt in another lane.
}

// lanes has a lane for each kind of request, so that one kind never waits for another.
type lanes struct {
	reserveBatches, actionBatches *lane
	turnBatches, tokenBatches     *lane
	groupTokenBatches             *lane // A token for a limit group needs no shard, so it must not wait for one.
	reads, tokens                 *lane
	demand, largeDemand, waits    *lane
	actions, largeActions         *lane
}

func newLanes(c *Client) lanes {
	batches := func(route *batchRoute, maxCalls int) *lane {
		limits := laneLimits{slots: batchSlots, slotTime: lateResponseDelay, maxRequests: maxBatchesInFlight, maxCalls: maxCalls}
		return &lane{client: c, route: route, limits: limits}
	}
	singles := func(slots int, slotTime time.Duration) *lane {
		return &lane{client: c, limits: laneLimits{slots: slots, slotTime: slotTime, maxRequests: unlimited, maxCalls: unlimited}}
	}
	waits := singles(waitSlots, 0)
	waits.limits.vacatesOnConnection = true
	if c.hasCustomHTTP { // A custom HTTP client may not report its connections, so a fixed rate limits them instead.
		waits = singles(waitSlots, 5*time.Millisecond)
	}
	waits.limits.ordersByCallStart = true
	return lanes{
		reserveBatches:    batches(reserveBatchRoute, maxCrowdCallsInFlight),
		actionBatches:     batches(actionsBatchRoute, unlimited),
		turnBatches:       batches(turnsBatchRoute, maxCrowdCallsInFlight),
		tokenBatches:      batches(tokensBatchRoute, maxCrowdCallsInFlight),
		groupTokenBatches: batches(tokensBatchRoute, maxCrowdCallsInFlight),
		reads:             singles(maxRequestsInFlight, 0),
		tokens:            singles(maxRequestsInFlight, 0),
		demand:            singles(maxRequestsInFlight, 0),
		largeDemand:       singles(maxLargeRequestsInFlight, 0),
		waits:             waits,
		actions:           singles(maxRequestsInFlight, 0),
		largeActions:      singles(maxLargeRequestsInFlight, 0),
	}
}

// forOwnRequest returns the lane for a request that cannot be part of a batch.
func (l *lanes) forOwnRequest(k *call, isLarge bool) *lane {
	switch {
	case k.op == opPurchaseToken:
		return l.tokens
	case k.class == classRead:
		return l.reads
	case k.class == classAction && isLarge:
		return l.largeActions
	case k.class == classAction:
		return l.actions
	case k.waitForUnits > 0:
		return l.waits
	case isLarge:
		return l.largeDemand
	}
	return l.demand
}
