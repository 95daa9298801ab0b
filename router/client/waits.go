package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"stockade/router/api"
)

// This file sends reservations that wait for units. Each wait needs its own connection, so a crowd of them queues in the
// client. DESIGN.md describes the rules.

// maxLinesToWaitWithAlternatives is the server's limit on a cart that has both wait_ms and any_of.
const maxLinesToWaitWithAlternatives = 32

// reserveWithWait sends a reservation that has a positive WaitMS. All of its requests can have the same key, because the
// server stores no rejection of a reservation, and omits wait_ms from the fingerprint.
func (k *call) reserveWithWait(write *reserveWrite) (*api.Reservation, error) {
	wait := time.Duration(min(write.WaitMS, maxRequestTimeout.Milliseconds())) * time.Millisecond
	k.waitForUnits = wait
	if !isWaitValid(&write.ReserveRequest) { // Shortening or removing the wait would hide the server's error.
		return sendBatchable[api.Reservation](k, k.client.lanes.reserveBatches, write)
	}
	waitEndsAt := k.startedAt.Add(wait)
	free := k.client.lanes.waits.tryTakeSlot()
	if free == nil { // A SKU in stock must not queue behind the waits for a sold-out SKU.
		held, err := k.reserveWithoutWait(write)
		if !errors.Is(err, InsufficientStock) || !time.Now().Before(waitEndsAt) {
			return held, err
		}
		k.lastResult = attemptResult{} // The rejection is neither the call's result nor a reason to avoid the node.
		k.waitForUnits = wait
	}
	held, err := k.awaitUnits(write, waitEndsAt, free)
	if k.lastResult.outcome == outcomeDropped {
		return k.reserveWithoutWait(write)
	}
	return held, err
}

// isWaitValid reports whether the server certainly accepts the WaitMS of a request.
func isWaitValid(r *api.ReserveRequest) bool {
	hasAlternatives := slices.ContainsFunc(r.Lines, func(line api.Line) bool { return line.AnyOf != nil })
	isTooLarge := hasAlternatives && len(r.Lines) > maxLinesToWaitWithAlternatives
	return !isTooLarge && r.WaitMS <= maxRequestTimeout.Milliseconds() && len(r.Validate()) == 0
}

// reserveWithoutWait continues the call as an ordinary reservation, which needs no connection of its own.
func (k *call) reserveWithoutWait(write *reserveWrite) (*api.Reservation, error) {
	k.waitForUnits, write.WaitMS = 0, 0
	return sendBatchable[api.Reservation](k, k.client.lanes.reserveBatches, write)
}

// awaitUnits makes attempts that wait until waitEndsAt. The first attempt uses the slot s, unless s is nil. The last
// outcome is outcomeDropped if the call got no slot in time.
func (k *call) awaitUnits(write *reserveWrite, waitEndsAt time.Time, s *slot) (held *api.Reservation, err error) {
	lastChanceAt := k.deadline.Add(-k.timeout() / lastChanceDivisor)
	err = k.runWithRetries(func(k *call) (result attemptResult) {
		if s == nil {
			queueing, cancel := context.WithTimeout(k.ctx, min(time.Until(waitEndsAt), time.Until(lastChanceAt)))
			defer cancel()
			a := k.client.lanes.waits.admit(queueing, k, nil)
			if a.slot == nil {
				return a.result
			}
			s = a.slot
			k.waitForUnits = max(time.Until(waitEndsAt), time.Millisecond)
			write.WaitMS = k.waitForUnits.Milliseconds()
		}
		result, held = sendOwnRequest[api.Reservation](k, write, s)
		s = nil
		return result
	})
	if s != nil { // The call has ended before its first attempt.
		s.release()
	}
	return held, err
}
