package client

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"stockade/router/api"
)

// Stock creates SKUs and changes their stock and policy, through the admin port of a cluster. It is safe for
// concurrent use, and retries calls in the same way as a [Client].
//
// The key parameter of a method makes the call idempotent, even across processes. If key is empty, the method
// generates a key for its own retries.
//
// Stockade rejects a change that is probably a mistake with an [api.Objection]. If the change is intended, pass the
// code of the objection as allow, such as [api.ObjectionStartInPast]. The same key remains valid.
type Stock struct{ c *Client }

// NewStock returns a [Stock] for the given configuration. [Config.Nodes] must list admin ports. A Stock uses
// only these addresses, and does not discover other nodes.
func NewStock(cfg Config) (*Stock, error) {
	cfg.FixedNodes = true // Discovery would return data ports instead of admin ports.
	c, err := New(cfg)
	if err != nil {
		return nil, err
	}
	return &Stock{c}, nil
}

// Close stops the client and closes its idle connections. Calls that are in progress fail shortly afterward,
// but their requests may have taken effect.
func (s *Stock) Close() { s.c.Close() }

// SKU returns the stock levels and policy of a SKU. The read is strongly consistent. It fails with
// [SKUNotFound] if the SKU does not exist.
func (s *Stock) SKU(ctx context.Context, sku string) (*api.SKU, error) {
	return get[api.SKU](ctx, s.c, "sku", skuPath(sku)+"?consistency=strong")
}

// Audit returns the stock reconciliation of a SKU, which includes the total units that it has received and shipped. The
// read is strongly consistent.
func (s *Stock) Audit(ctx context.Context, sku string) (*api.Audit, error) {
	return get[api.Audit](ctx, s.c, "audit", skuPath(sku)+"/audit")
}

// Create creates a SKU. It fails with [PreconditionFailed] if the SKU already exists. If you know when r.OnHand was
// counted, set r.CountedAt.
//
// If r.Tracked points to false, the SKU never sells out. Restocks, adjustments, inventory counts and moves of such a
// SKU fail with [SKUUntracked].
func (s *Stock) Create(ctx context.Context, key, sku string, r api.PutSKURequest, allow ...string) (*api.SKUVersion, error) {
	req, err := newPost(skuPath(sku)+allowQuery(allow), cmp.Or(key, NewKey()), &r)
	if err != nil {
		return nil, err
	}
	req.method, req.createOnly = http.MethodPut, true
	return writeUnbatched[api.SKUVersion](ctx, s.c, "create", req)
}

// Change updates the policy of a SKU. The keys of settings are JSON field names, such as "max_per_buyer". A
// nil value resets the field to its default. Change fails with [SKUNotFound] if the SKU does not exist.
func (s *Stock) Change(ctx context.Context, sku string, settings map[string]any, allow ...string) (*api.SKUVersion, error) {
	return s.ChangeWithKey(ctx, "", sku, settings, allow...)
}

// ChangeWithKey is like [Stock.Change], but takes the idempotency key.
func (s *Stock) ChangeWithKey(ctx context.Context, key, sku string, settings map[string]any, allow ...string) (*api.SKUVersion, error) {
	req, err := newPost(skuPath(sku)+allowQuery(allow), cmp.Or(key, NewKey()), settings)
	if err != nil {
		return nil, err
	}
	req.method = http.MethodPatch
	return writeUnbatched[api.SKUVersion](ctx, s.c, "change", req)
}

// Restock adds received units to a SKU. Without allow, it meets no objection. To have a delivery checked against the last
// count, pass [api.AllowNone].
func (s *Stock) Restock(ctx context.Context, key, sku string, r api.RestockRequest, allow ...string) (*api.SKUVersion, error) {
	req, err := newPost(skuPath(sku)+"/restock"+allowQuery(allow), cmp.Or(key, NewKey()), &r)
	if err != nil {
		return nil, err
	}
	return writeUnbatched[api.SKUVersion](ctx, s.c, "restock", req)
}

// Adjust corrects the stock of a SKU by a positive or negative amount, for example for units that were found
// or lost. For a loss, set r.AllowNegative. Otherwise, a loss that exceeds the available stock is rejected and
// the sale continues.
func (s *Stock) Adjust(ctx context.Context, key, sku string, r api.AdjustRequest) (*api.SKUVersion, error) {
	return s.postSKUOperation(ctx, "adjust", key, sku, &r)
}

// Count records an inventory count. It returns an error without sending a request if both r.CountedAt and
// r.Booked are zero, because it cannot distinguish a Booked value of 0 from a missing one. Use
// [Stock.CountByBooked] if the value can be 0.
func (s *Stock) Count(ctx context.Context, key, sku string, r api.CountRequest) (*api.SKUVersion, error) {
	// The server would treat this as a count from before the first restock, and add all later stock movements to it.
	if r.CountedAt == 0 && r.Booked == 0 {
		return nil, errors.New("count: the time of the count is missing: set CountedAt, or call CountByBooked if Booked is 0")
	}
	return s.postSKUOperation(ctx, "count", key, sku, &r)
}

// CountByBooked is like [Stock.Count], but always takes r.Booked as the SKU's Booked value at the time of the count,
// even if it is 0. That is the value of a SKU that has shipped every unit it received. r.CountedAt must be zero.
func (s *Stock) CountByBooked(ctx context.Context, key, sku string, r api.CountRequest) (*api.SKUVersion, error) {
	if r.CountedAt != 0 {
		return nil, errors.New("count: CountByBooked does not accept CountedAt: call Count instead")
	}
	return s.postSKUOperation(ctx, "count", key, sku, &r)
}

// Move moves units from a SKU to r.ToSKU, whose stock is counted separately. For a move that has already happened, set
// r.HappenedAt. The move is then recorded even if it causes a shortfall.
func (s *Stock) Move(ctx context.Context, key, sku string, r api.MoveRequest) (*api.SKUVersion, error) {
	return s.postSKUOperation(ctx, "move", key, sku, &r)
}

// Pause pauses the sale of a SKU. Open reservations can still be confirmed.
func (s *Stock) Pause(ctx context.Context, key, sku string) (*api.SKUVersion, error) {
	return s.postSKUOperation(ctx, "pause", key, sku, nil)
}

const opResume = "resume"

// Resume resumes the sale of a paused SKU. It fails with the code [api.ObjectionInterruptedDraw] if turns of a draw have
// passed during the pause.
func (s *Stock) Resume(ctx context.Context, key, sku string, allow ...string) (*api.SKUVersion, error) {
	return s.resume(ctx, key, sku, 0, allow)
}

// ResumeVersion is like [Stock.Resume], but fails with [PreconditionFailed] unless the SKU has the given version. It
// returns an error without sending a request if version is 0, which no SKU has.
func (s *Stock) ResumeVersion(ctx context.Context, key, sku string, version uint64, allow ...string) (*api.SKUVersion, error) {
	if version == 0 {
		return nil, errors.New("resume: no SKU has version 0: pass the Version of the SKU, or call Resume to skip the check")
	}
	return s.resume(ctx, key, sku, version, allow)
}

// resume resumes a SKU that has the given version. Version 0 matches any SKU.
func (s *Stock) resume(ctx context.Context, key, sku string, version uint64, allow []string) (*api.SKUVersion, error) {
	req, err := newPost(skuPath(sku)+"/"+opResume+allowQuery(allow), cmp.Or(key, NewKey()), nil)
	if err != nil {
		return nil, err
	}
	req.ifMatch = int64(version)
	return writeUnbatched[api.SKUVersion](ctx, s.c, opResume, req)
}

// ResetBuyers resets the limit usage of all buyers of a SKU and of its limit group, for example before the next sale.
// Earlier orders no longer count toward the per-buyer limit.
func (s *Stock) ResetBuyers(ctx context.Context, key, sku string) (*api.ResetBuyers, error) {
	return sendDelete[api.ResetBuyers](ctx, s.c, "reset buyers", key, skuPath(sku)+"/buyers")
}

// ClearWaitlist cancels all entries on the waitlist of a SKU. Entries that have received an offer keep their units.
func (s *Stock) ClearWaitlist(ctx context.Context, key, sku string) (*api.ClearedWaitlist, error) {
	return sendDelete[api.ClearedWaitlist](ctx, s.c, "clear waitlist", key, skuPath(sku)+"/waitlist")
}

func sendDelete[T any](ctx context.Context, c *Client, op, key, path string) (*T, error) {
	req, err := newPost(path, cmp.Or(key, NewKey()), nil)
	if err != nil {
		return nil, err
	}
	req.method = http.MethodDelete
	return writeUnbatched[T](ctx, c, op, req)
}

func (s *Stock) postSKUOperation(ctx context.Context, op, key, sku string, document any) (*api.SKUVersion, error) {
	req, err := newPost(skuPath(sku)+"/"+op, cmp.Or(key, NewKey()), document)
	if err != nil {
		return nil, err
	}
	return writeUnbatched[api.SKUVersion](ctx, s.c, op, req)
}

// allowQuery returns the query that overrides the objections with the given codes, or "" if there are none.
func allowQuery(codes []string) string {
	if len(codes) == 0 {
		return ""
	}
	return "?allow=" + url.QueryEscape(strings.Join(codes, ","))
}

func skuPath(sku string) string { return "/v1/skus/" + api.SKUSegment(sku) }
