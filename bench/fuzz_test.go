package bench

import (
	"strings"
	"testing"

	"stockade/internal/testutil/fuzzing"
)

// FuzzReadItems reads arbitrary answers to batches. There must be an outcome per item, and
// all are unknown if the answer has another number.
func FuzzReadItems(f *testing.F) {
	const sold, held = `{"status":409,"problem":{"type":"/problems/x","code":"insufficient-stock"}}`, `{"status":201,"reservation":{"id":"r-1"}}`
	f.Add([]byte(`{"results":[`+held+`,`+sold+`]}`), 2)
	f.Add([]byte(`{"results":[`+held+`]}`), 2)
	f.Add([]byte(`{"results":[{"status":4`), 1)
	f.Add([]byte(`{"status":-1`), 1)
	f.Add([]byte(strings.Repeat(`{"status":201`, 5000)), 5000)
	f.Fuzz(func(t *testing.T, body []byte, n int) {
		n = min(max(n, 2), 10_000) // the sizes of a batch
		c := new(conn)
		var r reply
		// The outcomes are a growing list of bytes; an item takes at least ten bytes of
		// input.
		fuzzing.InProportion(t, body, 8, 64<<10, func() { r = c.readItems(body, n) })
		if len(r.items) != n || r.id != "" {
			t.Fatalf("%d outcomes of %d items, and the id %q", len(r.items), n, r.id)
		}
		for _, o := range r.items {
			if o >= outcomes {
				t.Errorf("%q has the outcome %d", body, o)
			}
		}
	})
}
