package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"stockade/router/api"
)

var reserveOneUnit = api.ReserveRequest{SKU: "demo", Quantity: 1}

// TestCallsShareRequests makes concurrent calls. The first call must be sent alone, and the others must form
// the next batches. Each call must get its own result.
func TestCallsShareRequests(t *testing.T) {
	for _, row := range []struct {
		calls int
		sizes []int
	}{{100, []int{1, 99}}, {600, []int{1, 256, 256, 87}}} {
		f := &fakeNodes{latency: 10 * time.Millisecond, reply: replyReserved}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			allowOneBatchInFlight(c)
			var calls sync.WaitGroup
			begin := func(i int) {
				calls.Go(func() {
					key := fmt.Sprint("key-", i)
					if r, err := c.Reserve(t.Context(), key, reserveOneUnit); err != nil || r.ID != key {
						t.Errorf("Reserve with the key %s returned %+v, %v, want the reservation of that key", key, r, err)
					}
				})
			}
			begin(0)
			synctest.Wait()
			for i := range row.calls - 1 {
				begin(i + 1)
			}
			calls.Wait()
			var sizes []int
			for _, q := range f.requests() {
				sizes = append(sizes, len(q.keys))
			}
			if !slices.Equal(sizes, row.sizes) {
				t.Errorf("got batches of the sizes %v, want %v", sizes, row.sizes)
			}
		})
	}
}

// TestRetries checks which failures are retried, after what delay, and with which idempotency key.
func TestRetries(t *testing.T) {
	stale := fakeReply{status: http.StatusOK, body: "{"}
	busy := problemReply(http.StatusServiceUnavailable, "overloaded")
	busy.retryAfter = "2"
	for _, row := range []struct {
		name     string
		first    []fakeReply
		requests int
		from, to time.Duration
		want     error // If it is nil, the call must succeed.
	}{
		{"served", nil, 1, 0, 0, nil},
		{"refused", []fakeReply{problemReply(409, "insufficient-stock")}, 1, 0, 0, InsufficientStock},
		{"bad request", []fakeReply{problemReply(400, "invalid-request")}, 1, 0, 0, Code("invalid-request")},
		{"not done for now", []fakeReply{busy}, 2, 2 * time.Second, 3 * time.Second, nil},
		{"too many", []fakeReply{{status: 429, retryAfter: "1", body: "slow down"}}, 2, time.Second, 1500 * time.Millisecond, nil},
		{"unknown", []fakeReply{problemReply(504, "outcome-unknown")}, 2, 0, minBackoff, nil},
		{"broken", []fakeReply{{err: errBrokenConnection}, {err: errBrokenConnection}}, 3, 0, 3 * minBackoff, nil},
		{"a proxy's 502", []fakeReply{{status: 502, body: "<html>"}}, 2, 0, minBackoff, nil},
		{"an answer that ends early", []fakeReply{stale}, 2, 0, minBackoff, nil},
	} {
		f := &fakeNodes{reply: failFirst(row.first...)}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			began := time.Now()
			r, err := c.Reserve(t.Context(), "", reserveOneUnit)
			if row.want == nil && err != nil || row.want != nil && !errors.Is(err, row.want) || (r == nil) == (err == nil) {
				t.Errorf("%s: Reserve returned %+v, %v, want the error %v", row.name, r, err, row.want)
			}
			if errors.Is(err, ErrUnknown) || errors.Is(err, ErrNothingDone) {
				t.Errorf("%s: got the error %v, want a definitive result", row.name, err)
			}
			all := f.requests()
			if took := time.Since(began); len(all) != row.requests || took < row.from || took > row.to {
				t.Errorf("%s: got %d requests in %v, want %d in %v to %v", row.name, len(all), took, row.requests, row.from, row.to)
			}
			for _, q := range all {
				if len(q.key) != 36 || q.key != all[0].key {
					t.Errorf("%s: got the key %q after %q, want the same UUID in every attempt", row.name, q.key, all[0].key)
				}
			}
		})
	}
}

// TestRetriesUntilTimeout checks the error of a call that runs out of time without a definitive response.
func TestRetriesUntilTimeout(t *testing.T) {
	unknown, busy := problemReply(504, "outcome-unknown"), problemReply(503, "overloaded")
	for _, row := range []struct {
		name  string
		reply func(q *fakeRequest) fakeReply
		want  error
		code  string
	}{
		{"never known", func(*fakeRequest) fakeReply { return unknown }, ErrUnknown, "outcome-unknown"},
		{"never done", func(*fakeRequest) fakeReply { return busy }, ErrNothingDone, "overloaded"},
		{"no node", func(*fakeRequest) fakeReply { return fakeReply{err: connectionRefusedError()} }, ErrNothingDone, ""},
		{"once unknown, then not done", func(q *fakeRequest) fakeReply {
			if q.sequence == 0 {
				return unknown
			}
			return busy
		}, ErrUnknown, "overloaded"},
	} {
		f := &fakeNodes{reply: row.reply}
		runInVirtualTime(t, Config{Timeout: 3 * time.Second}, f, func(t *testing.T, c *Client) {
			began := time.Now()
			_, err := c.Reserve(t.Context(), "k", reserveOneUnit)
			e, ok := errors.AsType[*Error](err)
			if !errors.Is(err, row.want) || !ok || e.Final || e.Key != "k" || e.Attempts != len(f.requests()) || e.Attempts < 2 {
				t.Errorf("%s: got the error %v, want %v with the key k and every attempt counted", row.name, err, row.want)
			}
			if took := time.Since(began); took > 3*time.Second || took < 2*time.Second {
				t.Errorf("%s: gave up after %v, want 2s to 3s", row.name, took)
			}
			if (e.Problem == nil) != (row.code == "") || e.Problem != nil && e.Problem.Code != row.code {
				t.Errorf("%s: got the problem %+v, want the code %q", row.name, e.Problem, row.code)
			}
			if said := err.Error(); strings.Contains(said, "retry with idempotency key k") != errors.Is(err, ErrUnknown) || !strings.Contains(said, "n1:1") {
				t.Errorf("%s: got the message %q, want the node, and the key only for an unknown outcome", row.name, said)
			}
		})
	}
}

// TestLostCancellation checks that CancelKey reports an unknown outcome if its response is lost.
func TestLostCancellation(t *testing.T) {
	f := &fakeNodes{reply: func(*fakeRequest) fakeReply { return fakeReply{err: errBrokenConnection} }}
	runInVirtualTime(t, Config{Timeout: time.Second}, f, func(t *testing.T, c *Client) {
		if _, err := c.CancelKey(t.Context(), "order", ""); !errors.Is(err, ErrUnknown) {
			t.Errorf("CancelKey returned %v, want ErrUnknown", err)
		}
	})
}

// TestBatchItemsAreRetriedSeparately checks that only the items of a batch that have no definitive result are
// retried.
func TestBatchItemsAreRetriedSeparately(t *testing.T) {
	seen := make(map[string]int)
	f := &fakeNodes{latency: time.Millisecond}
	f.reply = func(q *fakeRequest) fakeReply {
		if len(q.keys) == 1 {
			seen[q.keys[0]]++
			return replyReserved(q)
		}
		var a api.BatchAnswer
		for _, key := range q.keys {
			seen[key]++
			r := api.BatchResult{Status: http.StatusCreated, Reservation: &api.Reservation{ID: key, Status: api.StatusReserved}}
			switch {
			case key == "sold-out":
				r = api.BatchResult{Status: 409, Problem: &api.Problem{Status: 409, Code: "insufficient-stock"}}
			case key == "busy" && seen[key] == 1:
				r = api.BatchResult{Status: 503, Problem: &api.Problem{Status: 503, Code: "overloaded"}}
			case key == "open" && seen[key] == 1:
				r = api.BatchResult{Status: 504, Problem: &api.Problem{Status: 504, Code: "outcome-unknown"}}
			case key == "empty" && seen[key] == 1:
				r = api.BatchResult{Status: 201}
			}
			a.Results = append(a.Results, r)
		}
		return fakeReply{status: http.StatusOK, body: a}
	}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		allowOneBatchInFlight(c)
		var first sync.WaitGroup
		first.Go(func() { // This call is sent alone, so that the others form a batch.
			if _, err := c.Reserve(t.Context(), "first", reserveOneUnit); err != nil {
				t.Error(err)
			}
		})
		defer first.Wait()
		synctest.Wait()
		keys := []string{"fine", "sold-out", "busy", "open", "empty"}
		items := make([]api.ReserveBatchItem, len(keys))
		for i, key := range keys {
			items[i] = api.ReserveBatchItem{IdempotencyKey: key, ReserveRequest: reserveOneUnit}
		}
		for i, r := range c.ReserveAll(t.Context(), items) {
			switch {
			case keys[i] == "sold-out" && errors.Is(r.Err, InsufficientStock) && r.Reservation == nil:
			case keys[i] != "sold-out" && r.Err == nil && r.Reservation.ID == keys[i]:
			default:
				t.Errorf("%s: got %+v, want a reservation for every key except sold-out", keys[i], r)
			}
		}
		if seen["fine"] != 1 || seen["sold-out"] != 1 || seen["busy"] != 2 || seen["open"] != 2 || seen["empty"] != 2 {
			t.Errorf("got the attempts %v, want one each for fine and sold-out, and two for the others", seen)
		}
	})
}

// TestFailedBatchIsRetried checks that all items are retried after a failure that affects the whole batch.
func TestFailedBatchIsRetried(t *testing.T) {
	for name, bad := range map[string]fakeReply{
		"broken":           {err: errBrokenConnection},
		"refused to begin": problemReply(503, "overloaded"),
		"not JSON":         {status: 200, body: "["},
		"too few results":  {status: 200, body: api.BatchAnswer{Results: []api.BatchResult{{Status: 201, Reservation: &api.Reservation{ID: "x"}}}}},
	} {
		failed := false
		f := &fakeNodes{latency: time.Millisecond}
		f.reply = func(q *fakeRequest) fakeReply {
			if len(q.keys) > 1 && !failed {
				failed = true
				return bad
			}
			return replyReserved(q)
		}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			allowOneBatchInFlight(c)
			items := make([]api.ReserveBatchItem, 5)
			for i := range items {
				items[i] = api.ReserveBatchItem{IdempotencyKey: fmt.Sprint(i), ReserveRequest: reserveOneUnit}
			}
			for i, r := range c.ReserveAll(t.Context(), items) {
				if r.Err != nil || r.Reservation.ID != items[i].IdempotencyKey {
					t.Errorf("%s: item %d has the result %+v, want its own reservation", name, i, r)
				}
			}
			if !failed {
				t.Errorf("%s: the client sent no batch, want one", name)
			}
		})
	}
}

// TestCallsEndWithTheirContext checks that a canceled call has an unknown outcome if it was sent, and no effect if
// it was still queued.
func TestCallsEndWithTheirContext(t *testing.T) {
	f := &fakeNodes{latency: time.Second, reply: replyReserved}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		allowOneBatchInFlight(c)
		ctx, cancel := context.WithCancel(t.Context())
		errs := make(map[string]error)
		var calls sync.WaitGroup
		var mu sync.Mutex
		for _, key := range []string{"sent", "waiting"} {
			calls.Go(func() {
				_, err := c.Reserve(ctx, key, reserveOneUnit)
				mu.Lock()
				errs[key] = err
				mu.Unlock()
			})
			synctest.Wait()
		}
		cancel()
		calls.Wait()
		if !errors.Is(errs["sent"], ErrUnknown) || !errors.Is(errs["sent"], context.Canceled) || !errors.Is(errs["waiting"], ErrNothingDone) {
			t.Errorf("got the errors %v, want ErrUnknown for the sent call and ErrNothingDone for the waiting call", errs)
		}
		time.Sleep(5 * time.Second)
		if all := f.requests(); len(all) != 1 || all[0].key != "sent" {
			t.Errorf("got %d requests, want only the one that was sent before the cancellation", len(all))
		}
	})
}

// TestWaitingReserveIsNotBatched checks that a request that waits for units is sent alone and gets a longer
// timeout.
func TestWaitingReserveIsNotBatched(t *testing.T) {
	f := &fakeNodes{latency: 5 * time.Second, reply: replyReserved}
	runInVirtualTime(t, Config{Timeout: time.Minute}, f, func(t *testing.T, c *Client) {
		allowOneBatchInFlight(c)
		r := reserveOneUnit
		r.WaitMS = 8000
		var calls sync.WaitGroup
		for i := range 3 {
			calls.Go(func() {
				if _, err := c.Reserve(t.Context(), fmt.Sprint(i), r); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		for _, q := range f.requests() {
			if q.path != reservationsPath || q.timeout != 10*time.Second {
				t.Errorf("got a request for %s with the timeout %v, want a single reservation with 10s", q.path, q.timeout)
			}
		}
		if n := len(f.requests()); n != 3 {
			t.Errorf("got %d requests, want 3", n)
		}
	})
}

// TestActions checks the requests that the action methods send, both alone and in a batch.
func TestActions(t *testing.T) {
	f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		a := replyReserved(q)
		if q.path != actionsBatchPath {
			a.status = http.StatusOK
		}
		return a
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		allowOneBatchInFlight(c)
		ctx, line := t.Context(), api.Line{SKU: "demo", Quantity: 1}
		steps := []func() (*api.Reservation, error){
			func() (*api.Reservation, error) { return c.Confirm(ctx, "r-1") },
			func() (*api.Reservation, error) { return c.Confirm(ctx, "r-1", line) },
			func() (*api.Reservation, error) { return c.Cancel(ctx, "r-1") },
			func() (*api.Reservation, error) { return c.Extend(ctx, "r-1", time.Minute) },
			func() (*api.Reservation, error) {
				return c.ReturnAs(ctx, "back", "r-1", api.ReturnRequest{Lines: []api.Line{line}, BuyerID: "ann"})
			},
			func() (*api.Reservation, error) { return c.ConfirmRevision(ctx, "r-1", 2) },
			func() (*api.Reservation, error) {
				return c.ShipAs(ctx, "out", "r-1", api.ShipRequest{HappenedAt: 1000})
			},
			func() (*api.Reservation, error) { return c.CancelKey(ctx, "order", "ann") },
			func() (*api.Reservation, error) { return c.Reservation(ctx, "r-1") },
		}
		for i, step := range steps {
			if _, err := step(); err != nil {
				t.Errorf("step %d returned %v, want success", i, err)
			}
		}
		var calls sync.WaitGroup
		for _, step := range steps[:7] {
			calls.Go(func() {
				if _, err := step(); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		calls.Wait()
		lines := `{"lines":[{"sku":"demo","quantity":1}]}`
		want := []string{
			"POST /v1/reservations/r-1/confirm  ", "POST /v1/reservations/r-1/confirm  " + lines, "POST /v1/reservations/r-1/cancel  ",
			`POST /v1/reservations/r-1/extend  {"ttl_seconds":60}`, "POST /v1/reservations/r-1/return back " + `{"lines":[{"sku":"demo","quantity":1}],"buyer_id":"ann"}`,
			`POST /v1/reservations/r-1/confirm  "2"`, `POST /v1/reservations/r-1/ship out {"happened_at":"1970-01-01T00:00:01.000Z"}`,
			`POST /v1/reservations/cancel  {"idempotency_key":"order","buyer_id":"ann"}`, "GET /v1/reservations/r-1  ",
			"POST /v1/reservations/r-1/confirm  ",
			`POST /v1/actions/batch  {"actions":[{"op":"confirm","id":"r-1","lines":[{"sku":"demo","quantity":1}]},{"op":"cancel","id":"r-1"},` +
				`{"op":"extend","id":"r-1","ttl_seconds":60},{"op":"return","id":"r-1","lines":[{"sku":"demo","quantity":1}],"buyer_id":"ann","idempotency_key":"back"},` +
				`{"op":"confirm","id":"r-1","revision":2},{"op":"ship","id":"r-1","idempotency_key":"out","happened_at":"1970-01-01T00:00:01.000Z"}]}`,
		}
		var got []string
		for _, q := range f.requests() {
			got = append(got, fmt.Sprintf("%s %s %s %s%s", q.method, q.path, q.key, q.ifMatch, q.body))
		}
		if !slices.Equal(got, want) {
			t.Errorf("the client sent\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}

// TestReadsHaveNoUnknownOutcome checks that a failed read returns ErrNothingDone. It also checks that a read
// encodes the SKU in its path.
func TestReadsHaveNoUnknownOutcome(t *testing.T) {
	f := &fakeNodes{reply: func(*fakeRequest) fakeReply { return fakeReply{err: errBrokenConnection} }}
	runInVirtualTime(t, Config{Timeout: time.Second}, f, func(t *testing.T, c *Client) {
		if _, err := c.StrongAvailability(t.Context(), "demo"); !errors.Is(err, ErrNothingDone) || !errors.Is(err, errBrokenConnection) {
			t.Errorf("StrongAvailability returned %v, want ErrNothingDone with the network error", err)
		}
	})
	f = &fakeNodes{reply: func(q *fakeRequest) fakeReply {
		return fakeReply{status: 200, body: api.Availability{SKU: q.path, Status: "on_sale", Available: 7}}
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		a, err := c.Availability(t.Context(), "a b")
		if err != nil || a.Available != 7 || a.SKU != "/v1/skus/~YSBi/availability" {
			t.Errorf("Availability returned %+v, %v, want 7 units from the path with the encoded SKU", a, err)
		}
	})
}

// TestWaitingRoom checks the requests of Admission and PurchaseToken.
func TestWaitingRoom(t *testing.T) {
	f := &fakeNodes{reply: func(q *fakeRequest) fakeReply {
		if q.method == "GET" {
			return fakeReply{status: 200, body: api.Admission{SKU: q.path, Admit: 7}}
		}
		return fakeReply{status: 201, body: api.PurchaseToken{Token: q.path + string(q.body), ExpiresAt: 1000}}
	}}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		if a, err := c.Admission(t.Context(), "demo"); err != nil || a.Admit != 7 || a.SKU != "/v1/skus/demo/admission" {
			t.Errorf("Admission returned %+v, %v, want 7 visitors from /v1/skus/demo/admission", a, err)
		}
		if p, err := c.PurchaseToken(t.Context(), "demo", "ann"); err != nil || p.Token != `/v1/tokens{"sku":"demo","buyer_id":"ann"}` {
			t.Errorf("PurchaseToken returned %+v, %v, want a token for demo and ann from /v1/tokens", p, err)
		}
	})
}

// TestClosedClient checks that Close fails both calls in progress and later calls.
func TestClosedClient(t *testing.T) {
	f := &fakeNodes{reply: func(*fakeRequest) fakeReply { return problemReply(503, "overloaded") }}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		ended := make(chan error)
		go func() {
			_, err := c.Reserve(t.Context(), "", reserveOneUnit)
			ended <- err
		}()
		time.Sleep(time.Second)
		c.Close()
		if err := <-ended; !errors.Is(err, ErrClosed) {
			t.Errorf("the call in progress returned %v, want ErrClosed", err)
		}
		if _, err := c.Reserve(t.Context(), "", reserveOneUnit); !errors.Is(err, ErrClosed) {
			t.Errorf("a call after Close returned %v, want ErrClosed", err)
		}
	})
}

// TestMisconfigurationFailsImmediately checks that a call with a TLS problem or an invalid key sends nothing and
// does not wait for its timeout.
func TestMisconfigurationFailsImmediately(t *testing.T) {
	handler := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	secure, plain := httptest.NewTLSServer(handler), httptest.NewServer(handler)
	defer secure.Close()
	defer plain.Close()
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	for _, row := range []struct{ node, key, says string }{
		{secure.URL, "k", "certificate"},
		{strings.Replace(plain.URL, "http:", "https:", 1), "k", "HTTP response to HTTPS"},
		{plain.URL, "k\n", "idempotency key"},
	} {
		c, err := New(Config{
			Nodes: []string{row.node}, FixedNodes: true, Token: "stk_shop_1\n", Timeout: time.Hour, AttemptTimeout: maxRequestTimeout,
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err = c.Reserve(t.Context(), row.key, reserveOneUnit); !errors.Is(err, ErrNothingDone) || !strings.Contains(err.Error(), row.says) {
			t.Errorf("%s: got %v, want ErrNothingDone with a message about %q", row.node, err, row.says)
		}
		c.Close()
	}
}

// TestEventsWithoutNodes checks that Events yields the reason why no node could open a stream.
func TestEventsWithoutNodes(t *testing.T) {
	needsTLS := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "use https://", http.StatusBadRequest)
	}))
	defer needsTLS.Close()
	for says, nodes := range map[string][]string{"refused": {"127.0.0.1:1", "127.0.0.2:1"}, "use https://": {needsTLS.URL}} {
		c, err := New(Config{Nodes: nodes, FixedNodes: true})
		if err != nil {
			t.Fatal(err)
		}
		for _, err := range c.Events(t.Context(), "") {
			if err == nil || !strings.Contains(err.Error(), says) {
				t.Errorf("Events yielded the error %v, want one that contains %q", err, says)
			}
		}
		c.Close()
	}
}

// TestConfig checks that New rejects invalid configurations, and how addresses become base URLs.
func TestConfig(t *testing.T) {
	for _, cfg := range []Config{
		{}, {Nodes: []string{"ftp://a:1"}}, {Nodes: []string{"http://a:1/path"}}, {Nodes: []string{"http://"}}, {Nodes: []string{"a b:1"}},
		{Nodes: []string{"a:1"}, Timeout: -1}, {Nodes: []string{"a:1"}, Token: "a\nb"},
	} {
		if c, err := New(cfg); err == nil {
			c.Close()
			t.Errorf("New accepted %+v, want an error", cfg)
		}
	}
	for address, want := range map[string]string{
		"a:8400": "http://a:8400", "https://shop.example.com": "https://shop.example.com", "http://[::1]:8400/": "http://[::1]:8400",
	} {
		if got, err := parseBaseURL(address); err != nil || got != want {
			t.Errorf("parseBaseURL(%q) returned %s, %v, want %s", address, got, err, want)
		}
	}
}

// TestRedirectedWrite checks that a confirm fails if a redirect would turn it into a GET request. The status 200 of
// that request must not count as a sale.
func TestRedirectedWrite(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			http.Redirect(w, r, "/elsewhere", http.StatusMovedPermanently)
		}
	}))
	defer s.Close()
	c, err := New(Config{Nodes: []string{s.URL}, FixedNodes: true, Timeout: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Confirm(t.Context(), "r-000nz1g5fyk055ce"); err == nil {
		t.Error("the confirmation succeeded")
	}
}

// TestRejectedPatchKeepsUnknownOutcome checks that a policy change stays unknown if its retry is rejected. A
// router can reject the retry without storing a result, which says nothing about an earlier attempt whose response was lost.
func TestRejectedPatchKeepsUnknownOutcome(t *testing.T) {
	f := &fakeNodes{reply: failFirst(fakeReply{err: errBrokenConnection}, problemReply(404, "sku-not-found"))}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		if _, err := (&Stock{c: c}).Change(t.Context(), "demo", map[string]any{"max_per_buyer": 1}); !errors.Is(err, ErrUnknown) {
			t.Errorf("Change returned %v, want ErrUnknown", err)
		}
	})
}
