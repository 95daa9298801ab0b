package shardrpc

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

// testGroup is a proposal of numbered reservations that records its responses.
type testGroup struct {
	Proposal
	mu        sync.Mutex
	responses map[int]Response
}

// newTestGroup returns a group whose commands have at least the given length. It fails the test if a command ends twice.
func newTestGroup(t *testing.T, commands, commandLen int) *testGroup {
	g := &testGroup{responses: make(map[int]Response)}
	for i := range commands {
		g.Commands = append(g.Commands, fmt.Appendf([]byte{byte(allocator.KindReserve)}, "%0*d", commandLen, i))
	}
	g.Deadline = time.Now().Add(time.Second)
	g.Done = func(index int, r Response) {
		g.mu.Lock()
		defer g.mu.Unlock()
		if first, ok := g.responses[index]; ok {
			t.Errorf("command %d has ended with %+v and with %+v, want one response", index, first, r)
		}
		g.responses[index] = r
	}
	return g
}

// expect waits for a time, and then checks the outcomes. Zero stands for no response, and a result must start with its command.
func (g *testGroup) expect(t *testing.T, wait time.Duration, want ...Outcome) {
	t.Helper()
	time.Sleep(wait)
	synctest.Wait()
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, command := range g.Commands {
		r := g.responses[i]
		if r.Outcome != want[i] || r.Outcome == Applied && !bytes.HasPrefix(r.Result, command) {
			t.Fatalf("command %d has the outcome %v (%v) and the result %.20q, want %v", i, r.Outcome, r.Reason, r.Result, want[i])
		}
	}
}

// echo gives a command itself as its result.
func echo(p *Proposal, index int) {
	p.Done(index, Response{Outcome: Applied, Result: p.Commands[index]})
}

// holdingNode returns a node that passes its proposals to the test.
func holdingNode() (*fakeNode, <-chan *Proposal) {
	arrived := make(chan *Proposal, 5000)
	return &fakeNode{status: leaderStatus("n1", 1, 0), propose: func(p *Proposal) { arrived <- p }}, arrived
}

func TestFailedCommandOfGroupContinuesAlone(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		node, arrived := holdingNode()
		d := newTestDispatcher(t, map[NodeID]*fakeNode{"n1": node})
		g := newTestGroup(t, 4, 1)
		d.Propose(&g.Proposal)
		first := <-arrived
		echo(first, 0)
		first.Done(1, overloaded)
		first.Done(2, notApplied(ReasonNotReady))
		retry := <-arrived
		if len(retry.Commands) != 1 {
			t.Fatalf("the retry has %d commands, want 1", len(retry.Commands))
		}
		echo(first, 2) // Only a faulty node repeats a response.
		g.expect(t, 0, Applied, NotApplied, 0, 0)
		echo(retry, 0)
		g.expect(t, 0, Applied, NotApplied, Applied, 0)
		g.expect(t, 2*time.Second, Applied, NotApplied, Applied, Unknown)

		echo(first, 3) // It is too late for the command, but counts as an attempt.
		attempts, results := testutil.ToFloat64(d.attemptCounters[Applied][ReasonNone]), testutil.ToFloat64(d.proposalCounters[Applied][ReasonNone])
		if inFlight := testutil.ToFloat64(d.metrics.inFlight); attempts != 4 || results != 2 || inFlight != 0 {
			t.Errorf("the metrics have %v applied attempts, %v applied commands and %v in flight, want 4, 2 and 0", attempts, results, inFlight)
		}
		d.Directory().Close()
	})
}

// TestEndOfGroupEndsNoLaterOutage has a group whose early result precedes the loss of the leader.
func TestEndOfGroupEndsNoLaterOutage(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		node, arrived := holdingNode()
		d := newTestDispatcher(t, map[NodeID]*fakeNode{"n1": node})
		g := newTestGroup(t, 2, 1)
		d.Propose(&g.Proposal)
		echo(<-arrived, 0)
		time.Sleep(100 * time.Millisecond)
		d.Directory().RecordFailure(0, ReasonUnreachable, time.Time{})
		g.expect(t, time.Second, Applied, Unknown)
		if reason, _ := d.Directory().recordedOutage(0); reason != ReasonUnreachable {
			t.Errorf("the outage has the reason %v, want %v", reason, ReasonUnreachable)
		}
		d.Directory().Close()
	})
}

func TestGroupTakesFewRequests(t *testing.T) {
	for name, tc := range map[string]struct {
		commands, commandLen int
		want                 []int // the commands in each request
	}{
		"small":          {200, 90, []int{200}},
		"many commands":  {maxGroupCommands + 1, 4, []int{maxGroupCommands, 1}},
		"many bytes":     {5, maxGroupBytes/2 - 4, []int{2, 2, 1}},
		"large commands": {2, maxGroupBytes, []int{1, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				node, arrived := holdingNode()
				c := waitConnected(t, startServer(t, node).client(t, "n1"))
				g := newTestGroup(t, tc.commands, tc.commandLen)
				c.Propose(&g.Proposal)
				time.Sleep(10 * time.Millisecond)
				var got []int
				for len(arrived) > 0 {
					p := <-arrived
					got = append(got, len(p.Commands))
					for i := range slices.Backward(p.Commands) {
						echo(p, i)
					}
				}
				if !slices.Equal(got, tc.want) {
					t.Errorf("the requests have %v commands, want %v", got, tc.want)
				}
				g.expect(t, 10*time.Millisecond, slices.Repeat([]Outcome{Applied}, tc.commands)...)
				if slots := c.proposalSlotsInUse.Load(); slots != 0 {
					t.Errorf("%d slots are in use, want none", slots)
				}
			})
		})
	}
}

// TestResponseToGroupComesInParts has a command without a response until its request ends.
func TestResponseToGroupComesInParts(t *testing.T) {
	for name, tc := range map[string]struct {
		end  func(server *testServer, p *Proposal)
		want Outcome
	}{
		"late response":     {func(_ *testServer, p *Proposal) { echo(p, 1) }, Applied},
		"timeout":           {func(*testServer, *Proposal) {}, Unknown},
		"broken connection": {func(server *testServer, _ *Proposal) { server.breakConns(false) }, Unknown},
		"wrong index":       {func(_ *testServer, p *Proposal) { echo(p, 0) }, Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				node, arrived := holdingNode()
				server := startServer(t, node)
				c := waitConnected(t, server.client(t, "n1"))
				g := newTestGroup(t, 3, 1)
				c.Propose(&g.Proposal)
				p := <-arrived
				echo(p, 2)
				p.Done(0, overloaded)
				g.expect(t, 2*maxPartDelay, NotApplied, 0, Applied)
				tc.end(server, p)
				g.expect(t, 2*time.Second, NotApplied, tc.want, Applied)
			})
		})
	}
}

// TestLastPartMayOvertakeLongOnes sends results that take many frames, and then a short one.
func TestLastPartMayOvertakeLongOnes(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		node, arrived := holdingNode()
		c := waitConnected(t, startServer(t, node).client(t, "n1"))
		g := newTestGroup(t, 3, 1)
		c.Propose(&g.Proposal)
		p := <-arrived
		for i := range 2 {
			p.Done(i, Response{Outcome: Applied, Result: slices.Concat(p.Commands[i], make([]byte, MaxResultLen/2))})
		}
		echo(p, 2)
		g.expect(t, 500*time.Millisecond, Applied, Applied, Applied)
	})
}

func TestCommandsOfGroupsCountTowardConnectionLimit(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		node, arrived := holdingNode()
		c := waitConnected(t, startServer(t, node).client(t, "n1"))
		c.Propose(&newTestGroup(t, maxPendingPerConn, 5).Proposal)
		rejected := newTestGroup(t, 2, 1)
		c.Propose(&rejected.Proposal)
		rejected.expect(t, 10*time.Millisecond, NotApplied, NotApplied)

		(<-arrived).RespondToAll(overloaded)
		admitted := newTestGroup(t, 2, 1)
		c.Propose(&admitted.Proposal)
		admitted.expect(t, 10*time.Millisecond, 0, 0)
	})
}
