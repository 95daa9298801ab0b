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
	// loansEvery is the pause between two looks at what is to go back to other SKUs.
	loansEvery = time.Second
	// moveTimeout bounds one move. What is not done is found again by the next look.
	moveTimeout = 250 * time.Millisecond
)

// loans has units go back to the SKUs from which they were put aside, when it is time. run is one goroutine.
type loans struct{ *Stock }

func (l *loans) run(ctx context.Context) {
	tick := time.NewTicker(loansEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			var due []allocator.Loan
			now := l.Replica.Now()
			l.Replica.Read(func(s *ledger.State) { due = s.Loans("", now) })
			for i := range due {
				l.end(ctx, &due[i])
			}
		case <-ctx.Done():
			return
		}
	}
}

// end sends back what is here, and has other shards send theirs here for the next look. What buyers hold may come free
// later; so it needs the word of all shards on what is not sold. That takes barriers, so it looks without them first: most often
// buyers hold the rest.
func (l *loans) end(ctx context.Context, due *allocator.Loan) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	back, fetch := l.look(ctx, due, false)
	if back != nil || len(fetch) > 0 {
		back, fetch = l.look(ctx, due, true)
	}
	for _, p := range fetch {
		l.Cluster.Propose(p)
	}
	if back != nil {
		l.commit(nil, back.AppendTo(nil), time.Now().Add(moveTimeout), func(raftfsm.Completion) {})
	}
}

// look finds out what can be done about a loan: here, if back is not nil, and by other shards.
func (l *loans) look(ctx context.Context, due *allocator.Loan, strong bool) (back *allocator.MoveStock, fetch []*shardrpc.Proposal) {
	all, home := l.Cluster.Buckets(ctx, due.SKU, strong), l.Cluster.Buckets(ctx, due.Home, strong)
	if len(all.Missing)+len(home.Missing) > 0 || !all.Cut.Consistent() {
		return nil, nil
	}
	back = &allocator.MoveStock{SKU: due.SKU, To: due.Home, Quantity: 1, BackAt: due.At, Back: true, Policy: allocator.Policy{Deleted: true}}
	for i := range home.Cut {
		if b := &home.Cut[i]; b.Known && b.Anchor && !b.Policy.Composed {
			back.Policy = b.Policy
		}
	}
	here := all.Cut.Of(l.Shard)
	back.Left = allocator.Left{SKU: due.SKU, Units: min(due.Units, max(0, all.Cut.Units()+all.Cut.Reserved()-here.Short))}
	for i := range all.Cut {
		if b := &all.Cut[i]; b != here && b.Available > b.Short {
			out := allocator.TransferOut{SKU: due.SKU, To: l.Shard, Quantity: min(b.Available, due.Units, allocator.MaxQuantity)}
			fetch = append(fetch, &shardrpc.Proposal{
				Shard: b.Shard, Command: out.AppendTo(nil), Deadline: time.Now().Add(moveTimeout), Final: true, Once: true,
				Done: func(shardrpc.Response) {},
			})
		}
	}
	if here.Available <= here.Short && back.Left.Units == due.Units && !back.Policy.Deleted {
		back = nil
	}
	return back, fetch
}
