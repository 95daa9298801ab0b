package router

import (
	"context"
	"encoding/hex"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

// fakeCluster is a fakeshards.Cluster for which tests can create routers.
type fakeCluster struct {
	*fakeshards.Cluster
}

// newFakeCluster returns a cluster that uses the newest format.
func newFakeCluster(t *testing.T, shards int) *fakeCluster {
	return &fakeCluster{fakeshards.New(t, shards, format.Newest)}
}

var testSecret = [16]byte{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}

// router returns a new router that uses testSecret, after applying the given changes to it.
func (c *fakeCluster) router(t *testing.T, change ...func(*Router)) *Router {
	return c.routerWithSecret(t, testSecret, change...)
}

func (c *fakeCluster) routerWithSecret(t *testing.T, secret [16]byte, change ...func(*Router)) *Router {
	members := &fakeMembers{cluster: clusterconfig.Cluster{
		ID: "c1", Format: format.Newest, Shards: len(c.Ledgers),
		HashSecret: hex.EncodeToString(secret[:]), RetentionMS: (15 * time.Minute).Milliseconds(),
	}}
	r := New(Config{
		Members: members, Dispatcher: c.Dispatcher(t), Metrics: NewMetrics(prometheus.NewRegistry()),
		DefaultTimeout: simtime.Timeout(shardrpc.DefaultTimeout), LogTime: c.Now,
	})
	for _, f := range change {
		f(r)
	}
	return r
}

// fakeMembers implements Members. Its first changes can time out, as if their results were lost.
type fakeMembers struct {
	cluster       clusterconfig.Cluster
	changeCalls   int
	resultsToLose int
	rejection     error
}

func (f *fakeMembers) Cluster() *clusterconfig.Cluster { return &f.cluster }

func (f *fakeMembers) Change(context.Context, clusterconfig.Change) (clusterconfig.Transition, error) {
	f.changeCalls++
	f.resultsToLose--
	if f.resultsToLose >= 0 {
		return clusterconfig.Transition{}, context.DeadlineExceeded
	}
	return clusterconfig.Transition{}, f.rejection
}

func mustCreateSKU(t *testing.T, r *Router, sku string, units int64, change ...func(*api.PatchSKURequest)) {
	t.Helper()
	req := PutSKURequest{SKU: sku}
	req.OnHand = &units
	for _, f := range change {
		f(&req.PatchSKURequest)
	}
	if _, err := r.PutSKU(t.Context(), &req); err != nil {
		t.Fatal(err)
	}
}

// singleRequest returns a reserve request for units of one SKU.
func singleRequest(sku string, units int64, key string) api.ReserveBatchItem {
	return api.ReserveBatchItem{IdempotencyKey: key, ReserveRequest: api.ReserveRequest{SKU: sku, Quantity: units}}
}

func cartRequest(key string, lines ...api.Line) api.ReserveBatchItem {
	return api.ReserveBatchItem{IdempotencyKey: key, ReserveRequest: api.ReserveRequest{Lines: lines}}
}

// withBuyer returns the request with a buyer ID.
func withBuyer(buyer string, req api.ReserveBatchItem) api.ReserveBatchItem {
	req.BuyerID = buyer
	return req
}

func mustReserve(t *testing.T, r *Router, req api.ReserveBatchItem) allocator.Result {
	t.Helper()
	got, err := r.Reserve(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// The following helpers are blocking versions of the router's asynchronous operations.

// await calls an asynchronous operation and waits for its result.
func await[T any](start func(done func(T, error))) (T, error) {
	type outcome struct {
		value T
		err   error
	}
	ended := make(chan outcome, 1)
	start(func(value T, err error) { ended <- outcome{value, err} })
	o := <-ended
	return o.value, o.err
}

func (r *Router) Reserve(ctx context.Context, req api.ReserveBatchItem) (allocator.Result, error) {
	return await(func(done func(allocator.Result, error)) {
		pending := r.ReserveAsync(ctx, &req, done)
		context.AfterFunc(ctx, func() { pending.AbandonIfCanceled(ctx) })
	})
}

func (r *Router) act(ctx context.Context, id allocator.ReservationID, a api.Action) (allocator.Result, error) {
	a.ID = r.IDSalt().Format(id)
	return r.Act(ctx, &a)
}

func (r *Router) patch(ctx context.Context, sku string, ifMatch uint64, change func(*api.PatchSKURequest) error) (SKUChangeResult, error) {
	return r.PatchSKU(ctx, &PatchSKURequest{SKU: sku, IfMatch: ifMatch, Change: change})
}

func (r *Router) Confirm(ctx context.Context, id allocator.ReservationID, lines ...api.Line) (allocator.Result, error) {
	return r.act(ctx, id, api.Action{Op: api.ActionConfirm, Lines: lines})
}

func (r *Router) Availability(ctx context.Context, sku string, strong bool) (api.Availability, error) {
	return await(func(done func(api.Availability, error)) {
		r.AvailabilityAsync(ctx, AvailabilityQuery{SKU: sku, Strong: strong}, done)
	})
}

func (r *Router) PurchaseToken(ctx context.Context, sku, buyer string) (api.PurchaseToken, error) {
	return await(func(done func(api.PurchaseToken, error)) {
		r.PurchaseTokenAsync(ctx, &api.PurchaseTokenRequest{SKU: sku, BuyerID: buyer}, done)
	})
}
