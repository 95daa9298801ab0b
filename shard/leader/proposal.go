package leader

import (
	"stockade/allocator"
	"stockade/internal/overload"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
)

// This file splits a proposal into its commands. The rest of the package handles one command at a time.

// proposedCommand is one command of a proposal. It shares the proposal with the other commands, so use it only to read the
// deadlines and options.
type proposedCommand struct {
	*shardrpc.Proposal
	Command []byte
	index   int
}

// onlyCommandOf returns the command of a group of one.
func onlyCommandOf(p *shardrpc.Proposal) *proposedCommand {
	return &proposedCommand{Proposal: p, Command: p.Commands[0]}
}

// Done sends the command's response.
func (p *proposedCommand) Done(r shardrpc.Response) { p.Proposal.Done(p.index, r) }

// Propose handles a proposal from a router or another shard. The responses reflect the stock of the whole cluster.
// If this shard lacks units, a command waits until they arrive or until it is certain that there are none. A
// reservation also waits while another attempt with the same key is in progress in this shard.
func (f *Frontend) Propose(p *shardrpc.Proposal) {
	term := f.term.Load()
	request := newPredictor()
	defer request.release()
	commands := make([]proposedCommand, len(p.Commands))
	done := func(c raftfsm.Completion) { f.onCompletion(&commands[c.Index], c) }
	var items []raftfsm.Item
	for i, command := range p.Commands {
		commands[i] = proposedCommand{Proposal: p, Command: command, index: i}
		if f.tryHandleSpecially(term, &commands[i], request) {
			continue
		}
		item := raftfsm.Item{Command: command, Deadline: p.Deadline, Done: done, Index: i}
		if term != nil && allocator.CommandKind(command) == allocator.KindTransferIn {
			item.BatchWith = term.puller.itemsServedByTransfer(command) // Sell the incoming units in the same log entry.
		}
		if len(items) == 0 {
			items = make([]raftfsm.Item, 0, len(commands)-i) // A group of rejections needs no items.
			item.Done = withTracing(p.Span, done)            // In a trace, the first item stands for all of them.
		}
		items = append(items, item)
	}
	f.submitAll(items)
}

// tryHandleSpecially rejects, queues or proposes a command that needs more than an ordinary log item. It returns false if the
// caller must submit the command.
func (f *Frontend) tryHandleSpecially(term *termState, p *proposedCommand, request *predictor) bool {
	if reason, home := f.checkHomeAfterSplit(term, p); reason != shardrpc.ReasonNone {
		p.Done(shardrpc.Response{Outcome: shardrpc.NotApplied, Reason: reason, Shard: home})
		return true
	}
	if key, ok := attemptKey(p); ok {
		if !f.attempts.Begin(key, p) {
			return true
		}
		return term != nil && f.isServing() && term.admission.tryHandleDemand(p, request, false)
	}
	if len(p.WaitingRequests) > 0 {
		f.handlePull(term, p)
		return true
	}
	if reason := f.checkCatalogGrowth(p.Command); reason != shardrpc.ReasonNone {
		p.Done(f.rejectAtLimit(overload.CatalogMemory, reason))
		return true
	}
	return false
}

// submitAll proposes items to this shard's log, with one use of the proposer's lock.
func (f *Frontend) submitAll(items []raftfsm.Item) {
	if len(items) == 0 {
		return
	}
	pointers := make([]*raftfsm.Item, len(items))
	for i := range items {
		pointers[i] = &items[i]
	}
	f.Replica.Submit(pointers...)
}

// onCompletion handles the completion of a command that is not in the wait queues.
func (f *Frontend) onCompletion(p *proposedCommand, c raftfsm.Completion) {
	f.onLogResult(p, f.responseFor(p.Command, c))
}
