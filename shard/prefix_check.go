package shard

import (
	"context"
	"slices"

	"stockade/allocator/ledger"
	"stockade/shard/shardrpc"
)

// maxPrefixLinesPerRead is the number of lines after which a prefix check releases the state, so that a batch of large
// carts does not delay commands.
const maxPrefixLinesPerRead = 2048

// CheckPrefix implements shardrpc.Node. It first reads under the lease. A deposed leader may lack a reservation or its
// latest lines, so the reservations that do not match are read again after a barrier.
func (srv rpcServer) CheckPrefix(ctx context.Context, req shardrpc.PrefixRequest) (shardrpc.PrefixResponse, error) {
	verdicts := make([]shardrpc.PrefixVerdict, len(req.Seqs))
	for _, linearizable := range [...]bool{false, true} {
		r, reason, leader := srv.node.replicas.servingReplica(ctx, req.Shard, linearizable)
		if r == nil {
			return shardrpc.PrefixResponse{Reason: reason, Leader: leader}, nil
		}
		if err := updatePrefixVerdicts(ctx, r, req, verdicts); err != nil {
			return shardrpc.PrefixResponse{}, err
		}
		if !slices.ContainsFunc(verdicts, func(v shardrpc.PrefixVerdict) bool { return v != shardrpc.PrefixMatches }) {
			break
		}
	}
	return shardrpc.PrefixResponse{Verdicts: verdicts}, nil
}

// updatePrefixVerdicts sets each verdict that is not a match yet from the applied state of a replica.
func updatePrefixVerdicts(ctx context.Context, r *replica, req shardrpc.PrefixRequest, verdicts []shardrpc.PrefixVerdict) error {
	for next := 0; next < len(verdicts); {
		err := r.fsm.ReadContext(ctx, func(st *ledger.State) {
			for lines := 0; next < len(verdicts) && lines < maxPrefixLinesPerRead; next++ {
				if verdicts[next] != shardrpc.PrefixMatches {
					reservation, isFound := st.ReservationOrReceipt(req.ID(next))
					verdicts[next] = req.VerdictFor(reservation, isFound)
					lines += len(reservation.Lines)
				}
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}
