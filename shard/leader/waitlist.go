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

// proposeWaitlistBehindQueue proposes a Wait in this way; false: nobody is in line before it, or the list is at another shard.
func (a *admission) proposeWaitlistBehindQueue(p *shardrpc.Proposal) bool {
	if allocator.CommandKind(p.Command) != allocator.KindWait {
		return false
	}
	command, err := allocator.DecodeCommand(p.Command)
	if err != nil {
		return false
	}
	wait := command.(*allocator.Wait)
	sku, format5 := wait.Lines[0].SKU, false
	until := a.queues.latestWaitUntil(sku)
	a.Replica.Read(func(s *ledger.State) { format5 = s.Facts() })
	if !format5 || time.Until(until) <= 0 || allocator.Anchor(sku, a.Anchors()) != a.Shard {
		return false
	}
	end := a.Replica.Now() + allocator.Millis(time.Until(until).Milliseconds())
	wait.Behind = end/1000*1000 + 1000 // each time has the log look at the lists
	a.submit(p.Span, wait.AppendTo(nil), p.Deadline, func(c raftfsm.Completion) {
		r := a.responseFor(p.Command, c)
		a.enqueueWaitlistRelease(r.Result, until)
		a.onLogResult(p, r)
	})
	return true
}

// enqueueWaitlistRelease puts who has joined a list into the line, until a time.
func (a *admission) enqueueWaitlistRelease(result []byte, until time.Time) {
	var joined allocator.Result
	if allocator.DecodeResult(result, &joined) != nil || joined.Replayed || joined.Reservation.Status != allocator.StatusWaiting {
		return
	}
	release := &shardrpc.Proposal{
		Command: allocator.Turn{ID: joined.Reservation.ID}.AppendTo(nil), Final: true,
		WaitUntil: until, Deadline: until.Add(shardrpc.DefaultTimeout), Done: func(shardrpc.Response) {},
	}
	oneUnit := []waitqueue.Need{{SKU: joined.Reservation.Lines[0].SKU, Quantity: 1}} // so that units can gather for it
	a.queues.add(&queuedRequest{Proposal: release}, waitqueue.Arrival{Needs: oneUnit, Parked: joined.At})
}
