package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/testseed"
	"stockade/router/api"
)

// soldOutSuffix marks the keys and IDs that replyWithOwnName rejects.
const soldOutSuffix = "-sold-out"

// replyWithOwnName puts the key, the reservation ID or the SKU of each call into its result.
func replyWithOwnName(q *fakeRequest) fakeReply {
	resultFor := func(name string) api.BatchResult {
		if strings.HasSuffix(name, soldOutSuffix) {
			return soldOutResult(name)
		}
		held := &api.Reservation{ID: name, Status: api.StatusReserved, Lines: []api.Line{{SKU: name, Quantity: 1}}}
		return api.BatchResult{Status: http.StatusCreated, Reservation: held}
	}
	if q.isBatch() {
		var response api.BatchAnswer
		for _, name := range q.keys {
			response.Results = append(response.Results, resultFor(name))
		}
		return fakeReply{status: http.StatusOK, body: response}
	}
	name := q.key
	if name == "" {
		name = strings.Split(q.path, "/")[3]
	}
	if q.method == http.MethodGet {
		return fakeReply{status: http.StatusOK, body: api.Availability{SKU: name, Status: api.SaleNotOpen}}
	}
	result := resultFor(name)
	if result.Problem != nil {
		return fakeReply{status: result.Status, body: result.Problem}
	}
	return fakeReply{status: result.Status, body: result.Reservation}
}

// namedCall is a call whose result must have its name.
type namedCall struct {
	name        string
	reservation *api.Reservation
	view        *api.Availability
	err         error
}

// callImpatiently makes a call of a random kind, which is canceled, has a deadline, or has the client's timeout.
func callImpatiently(ctx context.Context, c *Client, random *rand.Rand, name string) namedCall {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Whole milliseconds let many calls end at the same moment as their batch.
	patience := time.Duration(1+random.IntN(40)) * time.Millisecond
	switch random.IntN(3) {
	case 0:
		defer time.AfterFunc(patience, cancel).Stop()
	case 1:
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	k := namedCall{name: name}
	if random.IntN(4) == 0 {
		k.name += soldOutSuffix
	}
	switch kind := random.IntN(10); {
	case kind < 4:
		k.reservation, k.err = c.Reserve(ctx, k.name, reserveOneUnit)
	case kind < 8:
		k.reservation, k.err = c.Confirm(ctx, k.name)
	case kind < 9:
		k.reservation, k.err = c.Reserve(ctx, k.name, api.ReserveRequest{SKU: "demo", Quantity: 1, WaitMS: 5})
	default:
		k.name = fmt.Sprint("sku-", random.IntN(5)) // These reads share requests.
		k.view, k.err = c.Availability(ctx, k.name)
	}
	return k
}

// outcome returns how the call has ended, and whether its result is its own. The set sent has the names of all sent writes.
func (k *namedCall) outcome(sent map[string]bool) (outcome string, isOwn bool) {
	e, hasFailed := errors.AsType[*Error](k.err)
	switch {
	case !hasFailed && k.view != nil:
		return "read", k.view.SKU == k.name
	case !hasFailed:
		return "succeeded", k.reservation != nil && k.reservation.ID == k.name && k.reservation.Lines[0].SKU == k.name
	case k.reservation != nil || e.Key != "" && e.Key != k.name:
		return "failed", false
	case e.Problem != nil:
		return "rejected", e.Problem.SKU == k.name
	case !e.Unknown:
		return "not sent", !sent[k.name] || strings.HasSuffix(k.name, soldOutSuffix) // A rejected wait tries again.
	case errors.Is(e, context.Canceled):
		return "canceled in flight", true
	}
	return "timed out in flight", errors.Is(e, context.DeadlineExceeded)
}

// TestEveryResultBelongsToItsCaller ends thousands of calls in queues and in batches, while further calls reuse the
// client's memory. It checks the results only at the end, when all buffers have been overwritten.
func TestEveryResultBelongsToItsCaller(t *testing.T) {
	const callers, callsPerCaller, minCallsPerOutcome = 1000, 8, 50
	seed := testseed.Seed(t)
	f := &fakeNodes{latency: time.Millisecond, reply: func(q *fakeRequest) fakeReply {
		time.Sleep(time.Duration(q.sequence*7%20) * time.Millisecond) // Later requests overtake earlier ones.
		return replyWithOwnName(q)
	}}
	runInVirtualTime(t, Config{Timeout: 50 * time.Millisecond}, f, func(t *testing.T, c *Client) {
		calls := make([]namedCall, callers*callsPerCaller)
		var running sync.WaitGroup
		for caller := range callers {
			running.Go(func() {
				random := testseed.NewRand(seed + uint64(caller))
				for i := caller; i < len(calls); i += callers {
					calls[i] = callImpatiently(t.Context(), c, random, fmt.Sprint("call-", i))
				}
			})
		}
		running.Wait()
		time.Sleep(time.Second) // The abandoned batches end.

		sent := make(map[string]bool)
		for _, q := range f.requests() {
			for _, name := range q.keys {
				sent[name] = true
			}
		}
		counts := make(map[string]int)
		for _, k := range calls {
			outcome, isOwn := k.outcome(sent)
			if !isOwn {
				t.Fatalf("%s (%s) returned %+v, %+v and the error %v, want its own result", k.name, outcome, k.reservation, k.view, k.err)
			}
			counts[outcome]++
		}
		for _, outcome := range []string{"read", "succeeded", "rejected", "not sent", "canceled in flight", "timed out in flight"} {
			if counts[outcome] < minCallsPerOutcome {
				t.Errorf("got the outcomes %v, want at least %d calls with the outcome %q", counts, minCallsPerOutcome, outcome)
			}
		}
	})
}

// TestResultsDoNotReferToResponse overwrites a response after it has been decoded. It also damages the response at every
// position, because an error can quote the text.
func TestResultsDoNotReferToResponse(t *testing.T) {
	soldOut := string(mustMarshal(t, soldOutResult("demo")))
	items := append(plainResults(t), soldOut, soldOut,
		`{"status":200,"availability":{"sku":"demo","status":"on_sale"}}`, `{"status":201,"token":{"token":"abc"}}`)
	valid := `{"results":[` + strings.Join(items, ",") + `]}`
	if got := decodeBatchResults(new(attemptResult), []byte(valid), len(items)); len(got) != len(items) {
		t.Fatalf("%s has %d results, want %d", valid, len(got), len(items))
	}
	bodies := []string{valid}
	for i := range len(valid) {
		bodies = append(bodies, valid[:i]+valid[i+1:], valid[:i]+".5"+valid[i:])
	}
	for _, body := range bodies {
		var gotResult, wantResult attemptResult
		want := decodeBatchResults(&wantResult, []byte(body), len(items))
		buffer := []byte(body)
		got := decodeBatchResults(&gotResult, buffer, len(items))
		clear(buffer)
		if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(gotResult, wantResult) {
			t.Fatalf("overwriting %s left %+v and the error %v, want %+v and %v", body, got, gotResult.err, want, wantResult.err)
		}
	}
}
