package client

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"stockade/router/api"
)

// Stock makes SKUs and changes their stock. Its calls are retried as those of a Client are. A key makes one idempotent,
// even from another process; "" generates one.
type Stock struct{ c *Client }

// NewStock is New for the administration API: Config.Nodes are addresses of ops ports, and no others are used.
func NewStock(cfg Config) (*Stock, error) {
	cfg.FixedNodes = true // nodes name their data ports
	c, err := New(cfg)
	if err != nil {
		return nil, err
	}
	return &Stock{c}, nil
}

// Close ends it. Calls in flight soon fail, but may have been done.
func (s *Stock) Close() { s.c.Close() }

// SKU reads the stock and the settings of a SKU, including everything that was answered before.
//
// Refusal: SKUNotFound.
func (s *Stock) SKU(ctx context.Context, sku string) (*api.SKU, error) {
	read := new(api.SKU)
	return read, s.c.get(ctx, "sku", skuPath(sku)+"?consistency=strong", read)
}

// Create makes a SKU.
//
// Refusal: PreconditionFailed, if it exists.
func (s *Stock) Create(ctx context.Context, key, sku string, r api.PutSKURequest) (*api.SKUVersion, error) {
	q, err := newPost(skuPath(sku), cmp.Or(key, NewKey()), &r)
	if err != nil {
		return nil, err
	}
	q.method, q.create = http.MethodPut, true
	return alone[api.SKUVersion](ctx, s.c, "create", q)
}

// Change changes settings of a SKU, by their names in the API, such as "max_per_buyer". Nil resets one to its default.
//
// Refusal: SKUNotFound.
func (s *Stock) Change(ctx context.Context, sku string, settings map[string]any) (*api.SKUVersion, error) {
	q, err := newPost(skuPath(sku), "", settings)
	if err != nil {
		return nil, err
	}
	q.method = http.MethodPatch
	return alone[api.SKUVersion](ctx, s.c, "change", q)
}

// Restock puts a delivery on sale.
func (s *Stock) Restock(ctx context.Context, key, sku string, r api.RestockRequest) (*api.SKUVersion, error) {
	return s.do(ctx, "restock", key, sku, &r)
}

// Adjust adds units that were found, or takes away some that were lost.
func (s *Stock) Adjust(ctx context.Context, key, sku string, r api.AdjustRequest) (*api.SKUVersion, error) {
	return s.do(ctx, "adjust", key, sku, &r)
}

// Count brings in what the warehouse has counted. The request must say when.
func (s *Stock) Count(ctx context.Context, key, sku string, r api.CountRequest) (*api.SKUVersion, error) {
	if r.CountedAt == 0 && r.Booked == 0 { // it would be a count from before the first delivery, and all since would be added
		return nil, errors.New("count: CountedAt is missing")
	}
	return s.do(ctx, "count", key, sku, &r)
}

// Move puts units aside for another SKU.
func (s *Stock) Move(ctx context.Context, key, sku string, r api.MoveRequest) (*api.SKUVersion, error) {
	return s.do(ctx, "move", key, sku, &r)
}

// Pause pauses the sale of a SKU.
func (s *Stock) Pause(ctx context.Context, key, sku string) (*api.SKUVersion, error) {
	return s.do(ctx, "pause", key, sku, nil)
}

// Resume resumes it.
func (s *Stock) Resume(ctx context.Context, key, sku string) (*api.SKUVersion, error) {
	return s.do(ctx, "resume", key, sku, nil)
}

func (s *Stock) do(ctx context.Context, op, key, sku string, document any) (*api.SKUVersion, error) {
	q, err := newPost(skuPath(sku)+"/"+op, cmp.Or(key, NewKey()), document)
	if err != nil {
		return nil, err
	}
	return alone[api.SKUVersion](ctx, s.c, op, q)
}

func skuPath(sku string) string { return "/v1/skus/" + api.SKUSegment(sku) }
