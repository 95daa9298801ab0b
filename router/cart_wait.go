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
func (p *proposal) waitOnAllCandidates(command allocator.Command, line *cartLine) {
	candidates := p.search.outOfStockCandidates(line)
	w := &candidateWaitGroup{
		request:   p,
		line:      line,
		responses: make([]shardrpc.Response, len(candidates)),
		pending:   len(candidates),
	}
	attempts := make([]*shardrpc.Proposal, len(candidates))
	for i, candidateIndex := range candidates {
		line.planOnlyCandidate(candidateIndex, line.minUnits())
		next, err := p.buildAttempt(command)
		if err != nil {
			p.fail(err)
			return
		}
		next.WaitQueueDeadline, next.Done = p.search.waitUntil, func(resp shardrpc.Response) { w.onResponse(i, resp) }
		attempts[i] = next
	}
	p.search.waitUntil = time.Time{}
	for _, next := range attempts {
		p.router.dispatcher.Propose(next)
	}
}

// candidateWaitGroup collects the responses to the attempts of waitOnAllCandidates.
type candidateWaitGroup struct {
	request *proposal
	line    *cartLine // The line that could not be filled.

	mu        sync.Mutex // It guards the fields below.
	responses []shardrpc.Response
	// The number of attempts without a response. It is negative once an attempt has succeeded.
	pending int
}

// onResponse records the response to attempt i. It resumes the request as soon as one attempt has succeeded, or
// when all attempts have failed.
func (w *candidateWaitGroup) onResponse(i int, resp shardrpc.Response) {
	w.mu.Lock()
	w.responses[i] = resp
	w.pending--
	resume := w.pending == 0
	if w.pending > 0 && responsePreferenceRank(resp) == 0 {
		w.pending, resume = -1, true
	} else if resume {
		byRank := func(a, b shardrpc.Response) int { return responsePreferenceRank(a) - responsePreferenceRank(b) }
		bestRank := responsePreferenceRank(slices.MinFunc(w.responses, byRank))
		i = slices.IndexFunc(w.responses, func(r shardrpc.Response) bool { return responsePreferenceRank(r) == bestRank })
		resp = w.responses[i]
	}
	w.mu.Unlock()
	if resume {
		w.line.planOnlyCandidate(w.request.search.outOfStockCandidates(w.line)[i], w.line.minUnits())
		w.request.onResponse(resp)
	}
}

// responsePreferenceRank orders the responses of parallel attempts. The request gets the response with the lowest rank.
func responsePreferenceRank(resp shardrpc.Response) int {
	switch code := allocator.ResultCode(resp.Result); {
	case resp.Outcome == shardrpc.Unknown:
		return 1
	case resp.Outcome == shardrpc.NotApplied:
		return 2
	case code == allocator.CodeOK:
		return 0
	case !allowsNextCandidate(code):
		return 3
	}
	return 4
}
