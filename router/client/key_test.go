package client

import (
	"encoding/json"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"stockade/router/api"
)

// TestKeyMeansTheSameInHeaderAndBody checks that a request body has the key that the server would read from the
// header. If only the server can interpret a key, the call must use the header even while other calls form a batch.
func TestKeyMeansTheSameInHeaderAndBody(t *testing.T) {
	for _, row := range []struct {
		given, inBody string
		batched       bool
	}{
		{`order-1`, `order-1`, true},
		{`"order-1"`, `order-1`, true},
		{` order-1  `, `order-1`, true},
		{` "order-1" `, `order-1`, true},
		{`"\"a\\b\""`, `"a\b"`, true},
		{`a"b\"`, `a"b\"`, true},
		{`"order-1";v=1`, `order-1`, false},
		{`"order-1`, `"order-1`, false},
		{`"order-1\`, `"order-1\`, false},
		{`"order"-1`, `"order"-1`, false},
		{`"order\x31"`, `"order\x31"`, false},
		{`" order-1"`, `" order-1"`, false},
		{`""`, `""`, false},
		{` `, ` `, false},
	} {
		f := &fakeNodes{latency: time.Millisecond, reply: replyReserved}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			allowOneBatchInFlight(c)
			var calls sync.WaitGroup
			// The first calls occupy the batchers, so that the others form batches.
			for _, key := range []string{"other", "other", row.given} {
				calls.Go(func() {
					if _, err := c.Reserve(t.Context(), key, reserveOneUnit); err != nil {
						t.Errorf("Reserve with the key %q returned %v, want success", key, err)
					}
				})
				calls.Go(func() {
					if _, err := c.Return(t.Context(), key, "r-1"); err != nil {
						t.Errorf("Return with the key %q returned %v, want success", key, err)
					}
				})
				synctest.Wait()
			}
			calls.Wait()
			if _, err := c.CancelKey(t.Context(), row.given, ""); err != nil {
				t.Errorf("CancelKey with the key %q returned %v, want success", row.given, err)
			}
		})
		inHeaders, inBodies := 0, 0
		for _, q := range f.requests() {
			keys := keysInBody(t, q)
			if len(keys) == 0 && q.key == strings.Trim(row.given, " ") {
				inHeaders++
			}
			if len(keys) > 0 && keys[len(keys)-1] == row.inBody {
				inBodies++
			}
		}
		wantHeaders, wantBodies := 2, 1
		if row.batched {
			wantHeaders, wantBodies = 0, 3
		}
		if inHeaders != wantHeaders || inBodies != wantBodies {
			t.Errorf("the key %q was in %d headers, and in %d bodies as %q, want %d and %d",
				row.given, inHeaders, inBodies, row.inBody, wantHeaders, wantBodies)
		}
	}
}

// keysInBody returns the idempotency keys in the body of a batch or of a cancellation by key.
func keysInBody(t *testing.T, q *fakeRequest) (keys []string) {
	t.Helper()
	var body struct {
		api.CancelKeyRequest
		Reservations, Actions []api.CancelKeyRequest
	}
	if err := json.Unmarshal(q.body, &body); err != nil {
		t.Fatalf("decoding the body of %s returned %v, want success", q.path, err)
	}
	for _, item := range append(append(body.Reservations, body.Actions...), body.CancelKeyRequest) {
		if item.IdempotencyKey != "" {
			keys = append(keys, item.IdempotencyKey)
		}
	}
	return keys
}
