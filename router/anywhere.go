package router

import (
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// waitOnAllCandidates sends one waiting attempt for each candidate SKU of a line that is merely out of stock. All
// attempts have the request's idempotency key, so the shard lets only one of them reserve units and replays that
// result to the others.
func (p *proposal) waitAnywhere(command allocator.Command, of *pick) {
	short := p.choice.short(of)
	w := &anywhere{request: p, pick: of, answers: make([]shardrpc.Response, len(short)), open: len(short)}
	attempts := make([]*shardrpc.Proposal, len(short))
	for i, at := range short {
		of.only(at, of.least())
		next, err := p.attempt(command)
		if err != nil {
			p.fails(err)
			return
		}
		next.WaitUntil, next.Done = p.choice.until, func(resp shardrpc.Response) { w.answered(i, resp) }
		attempts[i] = next
	}
	p.choice.until = time.Time{}
	for _, next := range attempts {
		p.r.dispatch.Propose(next)
	}
}

// parallelWait collects the responses to the attempts of waitOnAllCandidates.
type anywhere struct {
	request *proposal
	pick    *pick // The line that could not be filled.

	mu      sync.Mutex // It guards the fields below.
	answers []shardrpc.Response
	// The number of attempts without a response. It is negative once an attempt has succeeded.
	open int
}

// onResponse records the response to attempt i. It resumes the request as soon as one attempt has succeeded, or
// when all attempts have failed.
func (w *anywhere) answered(i int, resp shardrpc.Response) {
	w.mu.Lock()
	w.answers[i] = resp
	w.open--
	over := w.open == 0
	if w.open > 0 && weight(resp) == 0 {
		w.open, over = -1, true
	} else if over {
		least := weight(slices.MinFunc(w.answers, func(a, b shardrpc.Response) int { return weight(a) - weight(b) }))
		i = slices.IndexFunc(w.answers, func(r shardrpc.Response) bool { return weight(r) == least })
		resp = w.answers[i]
	}
	w.mu.Unlock()
	if over {
		w.pick.only(w.request.choice.short(w.pick)[i], w.pick.least())
		w.request.answered(resp)
	}
}

// responseRank orders the responses of parallel attempts. The request gets the response with the lowest rank.
func weight(resp shardrpc.Response) int {
	switch code := allocator.ResultCode(resp.Result); {
	case resp.Outcome == shardrpc.Unknown:
		return 1
	case resp.Outcome == shardrpc.NotApplied:
		return 2
	case code == allocator.CodeOK:
		return 0
	case !passes(code):
		return 3
	}
	return 4
}
