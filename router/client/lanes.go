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
	// minCrowdBatchCalls is the size from which a batch shows a crowd. Below it, a short wait matters more than CPU time.
	minCrowdBatchCalls = 32

	// maxRequestsInFlight lets a burst of about 140,000 calls finish within the default timeout at a round trip of 10 ms.
	maxRequestsInFlight      = 160
	maxLargeRequestsInFlight = 8

	// connectingSlots limits the unbatched requests of a lane that have no connection yet. The other calls stay in the
	// lane, where they can still share a request, be dropped, or go to another node.
	connectingSlots = 8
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
	keepsBatchesLarge   bool // In a crowd, calls may wait although a slot is free. See lane.canSend.
}

// lanes has a lane for each kind of request, so that one kind never waits for another.
type lanes struct {
	reserveBatches, actionBatches *lane
	turnBatches, tokenBatches     *lane
	groupTokenBatches             *lane // A token for a limit group needs no shard, so it must not wait for one.
	reads                         *lane
	demand, largeDemand, waits    *lane
	actions, largeActions         *lane
}

func newLanes(c *Client) lanes {
	limitsOfBatches := laneLimits{slots: batchSlots, slotTime: lateResponseDelay, maxRequests: maxBatchesInFlight, maxCalls: unlimited}
	crowdBatches := func(route *batchRoute) *lane {
		limits := limitsOfBatches
		limits.maxCalls, limits.keepsBatchesLarge = maxCrowdCallsInFlight, true
		return &lane{client: c, route: route, limits: limits}
	}
	singles := func(maxRequests int) *lane {
		limits := laneLimits{slots: connectingSlots, vacatesOnConnection: true, maxRequests: maxRequests, maxCalls: unlimited}
		if c.hasCustomHTTP { // A custom HTTP client may not report its connections.
			limits.slots = maxRequests
		}
		return &lane{client: c, limits: limits}
	}
	waits := singles(unlimited)
	if c.hasCustomHTTP { // A fixed rate limits the new connections instead.
		waits.limits.slots, waits.limits.slotTime = connectingSlots, 5*time.Millisecond
	}
	waits.limits.ordersByCallStart = true
	return lanes{
		reserveBatches:    crowdBatches(reserveBatchRoute),
		actionBatches:     &lane{client: c, route: actionsBatchRoute, limits: limitsOfBatches},
		turnBatches:       crowdBatches(turnsBatchRoute),
		tokenBatches:      crowdBatches(tokensBatchRoute),
		groupTokenBatches: crowdBatches(tokensBatchRoute),
		reads:             singles(maxRequestsInFlight),
		demand:            singles(maxRequestsInFlight),
		largeDemand:       singles(maxLargeRequestsInFlight),
		waits:             waits,
		actions:           singles(maxRequestsInFlight),
		largeActions:      singles(maxLargeRequestsInFlight),
	}
}

// forOwnRequest returns the lane for a request that cannot be part of a batch.
func (l *lanes) forOwnRequest(k *call, isLarge bool) *lane {
	switch {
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
