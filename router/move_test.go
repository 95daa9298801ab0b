package router

import (
	"errors"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
)

// TestBackAtIsOnlyReplayed retries a temporary allocation that an earlier release has applied, and then sends a new one.
func TestBackAtIsOnlyReplayed(t *testing.T) {
	const backAt = 4_000_000_000_000
	c := newFakeCluster(t, 3)
	r := c.router(t)
	mustCreateSKU(t, r, "lamp", 10)
	mustCreateSKU(t, r, "outlet", 0)
	c.Allocate(allocator.MoveStock{
		Key:         r.hasher.commandKey(domainMove, "lamp", "old"),
		Fingerprint: r.hasher.fingerprint(newCanonicalBody(domainMove).text("lamp").text("outlet").number(3).number(backAt)),
		SKU:         "lamp", To: "outlet", Quantity: 3, BackAt: backAt,
	})
	move := func(key string, backAt api.Time) (SKUChangeResult, error) {
		return r.RecordMovement(t.Context(), &Movement{SKU: "lamp", Key: key, Move: &api.MoveRequest{ToSKU: "outlet", Quantity: 3, BackAt: backAt}})
	}
	if res, err := move("old", backAt); err != nil || !res.Replayed {
		t.Errorf("the retry returned %+v and %v, want a replay", res, err)
	}
	_, err := move("new", backAt)
	if invalid, ok := errors.AsType[*Invalid](err); !ok || !strings.Contains(invalid.Errors[0].Detail, "docs/selling/quotas.md") {
		t.Errorf("a new allocation returned %v, want an error that names the page on quotas", err)
	}
	expectAvailable(t, r, "after both requests", map[string]allocator.Quantity{"lamp": 7, "outlet": 3})
	if _, err := move("new", 0); err != nil {
		t.Errorf("a plain move with the rejected key returned %v, want success", err)
	}
}
