package shardrpc

import (
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// TestMoved follows a proposal whose shard says that another one decides it: that is told who has said so, and an
// attempt that may have been applied is not forgotten.
func TestMoved(t *testing.T) {
	for name, c := range map[string]struct {
		first   []Response
		then    Response
		outcome Outcome
	}{
		"applied":                        {nil, applied, Applied},
		"not applied":                    {nil, overloaded, NotApplied},
		"unknown before, and not there":  {[]Response{lost}, overloaded, Unknown},
		"unknown before, and then found": {[]Response{lost}, applied, Applied},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				first := &script{answers: append(c.first, Response{Outcome: NotApplied, Reason: ReasonMoved, Shard: 1})}
				dir := NewDirectory(DirectoryConfig{Shards: 2})
				dir.SetMember("n1", &fakeNode{status: leads("n1", 1, 0, 1), propose: func(p *Proposal) {
					if p.Shard == 0 {
						first.propose(p)
						return
					}
					if !p.Cleared {
						t.Error("the other shard does not hear that the first one has sent it")
					}
					p.Done(c.then)
				}})
				got := newCollected(t)
				NewDispatcher(DispatcherConfig{Directory: dir}).Propose(got.proposal("x", time.Second))
				if r := got.next(); r.Outcome != c.outcome {
					t.Errorf("%v: %v", r.Outcome, r.Reason)
				}
				dir.Close()
			})
		})
	}
}
