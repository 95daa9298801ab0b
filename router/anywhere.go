package router

import (
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// waitAnywhere has a request stand in line for each SKU of a pick that only lacked units. All attempts have its key, so the log lets
// one take units, and gives the others the same answer.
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

// anywhere gathers the answers of these attempts.
type anywhere struct {
	request *proposal
	pick    *pick

	mu      sync.Mutex
	answers []shardrpc.Response
	open    int // attempts without an answer; negative: one has got units
}

// answered goes on with the request when an attempt has got units, or when none can any more.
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

// weight orders the answers of attempts: the lowest is that of their request.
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
