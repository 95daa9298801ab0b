package leader

import (
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// The log serves a waiting list before anybody in line, of whom it knows nothing. So who joins the list while others wait in line
// also takes a place behind these, and the log passes over that ticket until its turn there has come. If this leader goes, that ends with
// their time.

// behindLine proposes a Wait in this way; false: nobody is in line before it, or the list is at another shard.
func (a *admission) behindLine(p *shardrpc.Proposal) bool {
	if allocator.CommandKind(p.Command) != allocator.KindWait {
		return false
	}
	command, err := allocator.DecodeCommand(p.Command)
	if err != nil {
		return false
	}
	wait := command.(*allocator.Wait)
	sku, facts := wait.Lines[0].SKU, false
	until := a.lines.lastWait(sku)
	a.Replica.Read(func(s *ledger.State) { facts = s.Facts() })
	if !facts || time.Until(until) <= 0 || allocator.Anchor(sku, a.Anchors()) != a.Shard {
		return false
	}
	end := a.Replica.Now() + allocator.Millis(time.Until(until).Milliseconds())
	wait.Behind = end/1000*1000 + 1000 // each time has the log look at the lists
	a.commit(p.Span, wait.AppendTo(nil), p.Deadline, func(c raftfsm.Completion) {
		r := a.response(p.Command, c)
		a.awaitTurn(r.Result, until)
		a.committed(p, r)
	})
	return true
}

// awaitTurn puts who has joined a list into the line, until a time.
func (a *admission) awaitTurn(result []byte, until time.Time) {
	var joined allocator.Result
	if allocator.DecodeResult(result, &joined) != nil || joined.Replayed || joined.Reservation.Status != allocator.StatusWaiting {
		return
	}
	turn := &shardrpc.Proposal{
		Command: allocator.Turn{ID: joined.Reservation.ID}.AppendTo(nil), Final: true,
		WaitUntil: until, Deadline: until.Add(shardrpc.DefaultTimeout), Done: func(shardrpc.Response) {},
	}
	one := []waitqueue.Need{{SKU: joined.Reservation.Lines[0].SKU, Quantity: 1}} // so that units can gather for it
	a.lines.add(&request{Proposal: turn}, waitqueue.Arrival{Needs: one, Parked: joined.At})
}
