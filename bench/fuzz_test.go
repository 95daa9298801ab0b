package bench

import (
	"strings"
	"testing"

	"stockade/internal/testutil/fuzzing"
)

// FuzzReadItems checks that parsing an arbitrary batch response yields exactly one valid outcome per item.
func FuzzReadItems(f *testing.F) {
	const sold, reservation = `{"status":409,"problem":{"type":"/problems/x","code":"insufficient-stock"}}`, `{"status":201,"reservation":{"id":"r-1"}}`
	f.Add([]byte(`{"results":[`+reservation+`,`+sold+`]}`), 2)
	f.Add([]byte(`{"results":[`+reservation+`]}`), 2)
	f.Add([]byte(`{"results":[{"status":4`), 1)
	f.Add([]byte(`{"status":-1`), 1)
	f.Add([]byte(strings.Repeat(`{"status":201`, 5000)), 5000)
	f.Fuzz(func(t *testing.T, body []byte, n int) {
		n = min(max(n, 2), 10_000) // plausible batch sizes
		c := new(conn)
		var r response
		// The outcomes take one byte each in a growing slice, and each item takes at least ten bytes of input.
		fuzzing.CheckAllocationBound(t, body, 8, 64<<10, func() { r = c.parseBatchOutcomes(body, n) })
		if len(r.outcomes) != n || r.reservationID != "" {
			t.Fatalf("got %d outcomes for %d items and the ID %q, want one outcome per item and no ID", len(r.outcomes), n, r.reservationID)
		}
		for _, o := range r.outcomes {
			if o >= outcomeCount {
				t.Errorf("parsing %q returned the invalid outcome %d", body, o)
			}
		}
	})
}
