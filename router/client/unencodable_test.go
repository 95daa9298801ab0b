package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

// TestUnencodableCallFailsAlone makes a call that cannot be encoded while other calls are waiting for a batch. The call
// must fail at once, with the same error as on an idle client, and the other calls must still share one request.
func TestUnencodableCallFailsAlone(t *testing.T) {
	type clientCall func(context.Context, *Client) (*api.Reservation, error)
	reserve := func(key string, r api.ReserveRequest) clientCall {
		return func(ctx context.Context, c *Client) (*api.Reservation, error) { return c.Reserve(ctx, key, r) }
	}
	perform := func(a api.Action) clientCall {
		return func(ctx context.Context, c *Client) (*api.Reservation, error) { return c.performAction(ctx, a) }
	}
	invalid := "Zoë"[:3]
	for name, unencodable := range map[string]clientCall{
		"key":           reserve("k\t", reserveOneUnit),
		"sku":           reserve("k", api.ReserveRequest{SKU: invalid}),
		"buyer":         reserve("k", api.ReserveRequest{BuyerID: invalid}),
		"reference":     reserve("k", api.ReserveRequest{Reference: invalid}),
		"waiting":       reserve("k", api.ReserveRequest{Reference: invalid, WaitMS: 1}),
		"line":          reserve("k", api.ReserveRequest{Lines: []api.Line{{SKU: invalid}}}),
		"alternative":   reserve("k", api.ReserveRequest{Lines: []api.Line{{AnyOf: &[]string{"demo", invalid}}}}),
		"new buyer":     perform(api.Action{Op: api.ActionChange, BuyerID: invalid}),
		"new reference": perform(api.Action{Op: api.ActionChange, Reference: &invalid}),
		"instead of":    perform(api.Action{Op: api.ActionExchange, InsteadOf: []api.Line{{SKU: invalid}}}),
		"restock SKU":   perform(api.Action{Op: api.ActionReturn, Lines: []api.Line{{RestockSKU: invalid}}}),
		"from":          perform(api.Action{Op: api.ActionReturn, From: api.ReturnFrom(invalid)}),
		"disposition":   perform(api.Action{Op: api.ActionReturn, Disposition: api.Disposition(invalid)}),
	} {
		f := &fakeNodes{latency: time.Millisecond, reply: replyReserved}
		runInVirtualTime(t, Config{Nodes: []string{"n1:1", "n2:1", "n3:1"}}, f, func(t *testing.T, c *Client) {
			allowOneBatchInFlight(c)
			_, errWhenIdle := unencodable(t.Context(), c)
			var others sync.WaitGroup
			for range 3 { // The first calls occupy the batchers, so that the others form batches.
				for _, valid := range []clientCall{reserve("", reserveOneUnit), perform(api.Action{Op: api.ActionCancel, ID: "r-1"})} {
					others.Go(func() {
						if _, err := valid(t.Context(), c); err != nil {
							t.Errorf("%s: a valid call returned %v, want success", name, err)
						}
					})
				}
				synctest.Wait()
			}
			_, err := unencodable(t.Context(), c)
			e, ok := errors.AsType[*Error](err)
			if !ok || !errors.Is(err, ErrNothingDone) || e.Attempts != 1 || e.Took != 0 || err.Error() != errWhenIdle.Error() {
				t.Errorf("%s: got %v, want ErrNothingDone after one attempt and no delay, as on an idle client: %v", name, err, errWhenIdle)
			}
			others.Wait()
			if n := len(f.requests()); n != 4 {
				t.Errorf("%s: the valid calls needed %d requests, want 4", name, n)
			}
		})
	}
}

// TestMalformedAddressIsInvalid uses addresses that New accepts, but for which net/http cannot make a request.
func TestMalformedAddressIsInvalid(t *testing.T) {
	for _, address := range []string{"127.0.0.1:84000", "[::1%25zz]:84000"} {
		simtime.Test(t, func(t *testing.T) {
			c, err := New(Config{Nodes: []string{address}, FixedNodes: true})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			_, err = c.Reserve(t.Context(), "", reserveOneUnit)
			if e, ok := errors.AsType[*Error](err); !ok || e.Kind != api.KindInvalid || e.Unknown || e.Attempts != 1 {
				t.Errorf("%s: Reserve returned %v of kind %s, want invalid after one attempt", address, err, KindOf(err))
			}
			for _, err := range c.Watch(t.Context(), "") {
				if KindOf(err) != api.KindInvalid {
					t.Errorf("%s: Watch returned %v of kind %s, want invalid", address, err, KindOf(err))
				}
			}
		})
	}
}

// TestMalformedAddressDoesNotHideUnknownOutcome has one malformed address, and one node that loses every response.
func TestMalformedAddressDoesNotHideUnknownOutcome(t *testing.T) {
	const malformed = "n2:84000"
	f := &fakeNodes{reply: func(request *fakeRequest) fakeReply {
		if request.host == malformed {
			return fakeReply{err: &net.OpError{Op: "dial", Err: &net.AddrError{Err: "invalid port"}}}
		}
		return fakeReply{err: errBrokenConnection}
	}}
	runInVirtualTime(t, Config{Nodes: []string{"n1:1", malformed}, FixedNodes: true}, f, func(t *testing.T, c *Client) {
		for range 20 { // The random backoff decides which node gets the last attempt.
			if _, err := c.Reserve(t.Context(), "", reserveOneUnit); KindOf(err) != api.KindUnknown {
				t.Fatalf("Reserve returned %v of kind %s, want unknown", err, KindOf(err))
			}
			time.Sleep(failureMemory)
		}
	})
}

var untrustedReply = fakeReply{
	err: &net.OpError{Op: "dial", Err: &tls.CertificateVerificationError{Err: errors.New("unknown authority")}},
}

// TestUntrustedCertificateAfterAnotherFailure checks which earlier failures make a call retry after a certificate error.
func TestUntrustedCertificateAfterAnotherFailure(t *testing.T) {
	refused := fakeReply{err: connectionRefusedError()}
	for name, row := range map[string]struct {
		nodes []string
		first fakeReply
		want  api.ProblemKind
	}{
		"the only node was unreachable": {[]string{"n1:1"}, refused, api.KindInvalid},
		"one of two was unreachable":    {[]string{"n1:1", "n2:1"}, refused, api.KindInvalid},
		"another node is still down":    {[]string{"n1:1", "down:1"}, refused, api.KindTemporary},
		"a response was lost":           {[]string{"n1:1"}, fakeReply{err: errBrokenConnection}, api.KindUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeNodes{reply: func(request *fakeRequest) fakeReply {
				if request.sequence == 0 || request.host == "down:1" {
					return row.first
				}
				return untrustedReply
			}}
			runInVirtualTime(t, Config{Nodes: row.nodes, FixedNodes: true}, f, func(t *testing.T, c *Client) {
				if _, err := c.Reserve(t.Context(), "", reserveOneUnit); KindOf(err) != row.want {
					t.Errorf("Reserve returned %v of kind %s, want %s", err, KindOf(err), row.want)
				}
			})
		})
	}
}

// TestUntrustedCertificateWhileOtherNodeIsPaused checks that repeated attempts on one misconfigured node do not count
// as attempts on all nodes.
func TestUntrustedCertificateWhileOtherNodeIsPaused(t *testing.T) {
	f := &fakeNodes{reply: func(request *fakeRequest) fakeReply {
		if request.host == "n1:1" {
			return untrustedReply
		}
		return problemReply(409, "sold-out")
	}}
	runInVirtualTime(t, Config{Nodes: []string{"n1:1", "n2:1"}, FixedNodes: true}, f, func(t *testing.T, c *Client) {
		c.nodes.recordFailure(c.nodes.find("http://n2:1"), time.Now(), pauseAfterSilence)
		_, err := c.Reserve(t.Context(), "", reserveOneUnit)
		if failure, ok := errors.AsType[*Error](err); !ok || failure.Problem == nil {
			t.Errorf("Reserve returned %v, want the response of n2", err)
		}
	})
}

// TestOneBadCertificateBehindLoadBalancer covers one address that stands for several nodes, of which one is not trusted.
func TestOneBadCertificateBehindLoadBalancer(t *testing.T) {
	for name, failures := range map[string][]fakeReply{
		"first connection": {untrustedReply},
		"after a response": {problemReply(503, "overloaded"), untrustedReply},
		"several in a row": {untrustedReply, untrustedReply, untrustedReply},
	} {
		f := &fakeNodes{reply: failFirst(failures...)}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			if _, err := c.Confirm(t.Context(), "r-1"); err != nil {
				t.Errorf("%s: Confirm returned %v of kind %s, want success", name, err, KindOf(err))
			}
		})
	}
}

func TestStreamPassesOneBadCertificateBehindLoadBalancer(t *testing.T) {
	f := &fakeNodes{reply: failFirst(untrustedReply, fakeReply{status: 200, body: `{"cursor":"c1"}` + "\n"})}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		for _, err := range c.Events(t.Context(), "") {
			if err != nil {
				t.Errorf("Events yielded %v, want a checkpoint", err)
			}
			break
		}
	})
}
