package router

import (
	"context"
	"errors"
	"slices"
	"sync"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// ErrOutsidePrefix is the result of CheckSKUPrefix for a reservation that has a SKU without the prefix.
var ErrOutsidePrefix = errors.New("the reservation has a SKU outside the prefix")

// CheckSKUPrefix returns one result per reservation ID, which is nil if all SKUs of the reservation start with prefix.
// Otherwise, the result is ErrOutsidePrefix, or an error that ReservationOrReceipt can return.
//
// The check sends one request per shard, and needs a commit only to reject a reservation. It has the class of an action, so
// that polls cannot block the confirmations that need it.
func (r *reservationOps) CheckSKUPrefix(ctx context.Context, prefix string, ids []string) []error {
	results := make([]error, len(ids))
	needed := permits{inFlight: int64(len(ids))}
	if err := r.acquirePermits(ctx, allocator.ClassAction, needed); err != nil {
		return slices.Repeat([]error{err}, len(ids))
	}
	defer r.releasePermits(needed)
	ctx, cancel := r.withDeadlineTimer(shardrpc.WithClass(ctx, allocator.ClassAction))
	defer cancel()

	var checks []*prefixCheck
	latestByShard := make(map[allocator.ShardID]*prefixCheck)
	for i, text := range ids {
		id, err := r.parseReservationID(text)
		if err != nil {
			results[i] = err
			continue
		}
		check := latestByShard[id.Shard]
		if check == nil || len(check.indexes) == shardrpc.MaxReservationsPerPrefixCheck {
			check = &prefixCheck{request: shardrpc.PrefixRequest{Shard: id.Shard, Prefix: prefix}}
			latestByShard[id.Shard] = check
			checks = append(checks, check)
		}
		check.request.Seqs = append(check.request.Seqs, id.Seq)
		check.indexes = append(check.indexes, i)
	}
	if len(checks) == 0 {
		return results
	}
	var others sync.WaitGroup
	for _, check := range checks[1:] {
		others.Go(func() { check.run(ctx, r.dispatcher, results) })
	}
	checks[0].run(ctx, r.dispatcher, results)
	others.Wait()
	return results
}

// prefixCheck is the part of a call of CheckSKUPrefix that one request to a shard covers.
type prefixCheck struct {
	request shardrpc.PrefixRequest
	indexes []int // The index of each reservation in the call.
}

// run sends the request, and stores the results of its reservations.
func (c *prefixCheck) run(ctx context.Context, dispatcher *shardrpc.Dispatcher, results []error) {
	verdicts, err := dispatcher.CheckPrefix(ctx, c.request)
	for i, index := range c.indexes {
		switch {
		case err != nil:
			results[index] = asUnavailable(err)
		case verdicts[i] == shardrpc.PrefixReservationNotFound:
			results[index] = &Rejection{Code: allocator.CodeReservationNotFound}
		case verdicts[i] != shardrpc.PrefixMatches:
			results[index] = ErrOutsidePrefix
		}
	}
}
