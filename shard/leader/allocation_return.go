package leader

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
)

const (
	// allocationScanInterval is the pause between two looks at what is to go back to other SKUs.
	allocationScanInterval = time.Second
	// moveTimeout bounds one move. What is not done is found again by the next look.
	moveTimeout = 250 * time.Millisecond
)

// allocationReturner has units go back to the SKUs from which they were put aside, when it is time. run is one goroutine.
type allocationReturner struct{ *Stock }

func (r *allocationReturner) run(ctx context.Context) {
	tick := time.NewTicker(allocationScanInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			var due []allocator.Loan
			now := r.Replica.Now()
			r.Replica.Read(func(s *ledger.State) { due = s.Loans("", now) })
			for i := range due {
				r.moveBack(ctx, &due[i])
			}
		case <-ctx.Done():
			return
		}
	}
}

// moveBack sends back what is here, and has other shards send theirs here for the next look. What buyers hold may come free
// later; so it needs the word of all shards on what is not sold. That takes barriers, so it looks without them first: most often
// buyers hold the rest.
func (r *allocationReturner) moveBack(ctx context.Context, due *allocator.Loan) {
	ctx, cancel := context.WithTimeout(ctx, slowReadTimeout)
	defer cancel()
	move, transfers := r.planMoveBack(ctx, due, false)
	if move != nil || len(transfers) > 0 {
		move, transfers = r.planMoveBack(ctx, due, true)
	}
	for _, p := range transfers {
		r.Cluster.Propose(p)
	}
	if move != nil {
		r.submit(nil, move.AppendTo(nil), time.Now().Add(moveTimeout), func(raftfsm.Completion) {})
	}
}

// planMoveBack finds out what can be done about a loan: here, if back is not nil, and by other shards.
func (r *allocationReturner) planMoveBack(ctx context.Context, due *allocator.Loan, strong bool) (move *allocator.MoveStock, transfers []*shardrpc.Proposal) {
	target, source := r.Cluster.Buckets(ctx, due.SKU, strong), r.Cluster.Buckets(ctx, due.Home, strong)
	if len(target.Missing)+len(source.Missing) > 0 || !target.Cut.Consistent() {
		return nil, nil
	}
	move = &allocator.MoveStock{SKU: due.SKU, To: due.Home, Quantity: 1, BackAt: due.At, Back: true, Policy: allocator.Policy{Deleted: true}}
	for i := range source.Cut {
		if b := &source.Cut[i]; b.Known && b.Anchor && !b.Policy.Composed {
			move.Policy = b.Policy
		}
	}
	local := target.Cut.Of(r.Shard)
	move.Left = allocator.Left{SKU: due.SKU, Units: min(due.Units, max(0, target.Cut.Units()+target.Cut.Reserved()-local.Short))}
	for i := range target.Cut {
		if b := &target.Cut[i]; b != local && b.Available > b.Short {
			out := allocator.TransferOut{SKU: due.SKU, To: r.Shard, Quantity: min(b.Available, due.Units, allocator.MaxQuantity)}
			transfers = append(transfers, &shardrpc.Proposal{
				Shard: b.Shard, Command: out.AppendTo(nil), Deadline: time.Now().Add(moveTimeout), Final: true, Once: true,
				Done: func(shardrpc.Response) {},
			})
		}
	}
	if local.Available <= local.Short && move.Left.Units == due.Units && !move.Policy.Deleted {
		move = nil
	}
	return move, transfers
}
