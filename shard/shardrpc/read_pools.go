package shardrpc

import (
	"context"

	"stockade/allocator"
	"stockade/shard/transport/peerhttp"
)

// These constants limit a Client's connections for reads over HTTP. Statuses and streamed responses need no pool, because
// buyers do not cause them, and a stream would keep its turn for too long. The full pools of ten processes fit
// the connections that a peer port accepts.
const (
	// maxCrowdReadConns is for the reads of which a crowd can cause any number, such as polls of a reservation.
	maxCrowdReadConns = 64
	// maxUrgentReadConns is for all other reads. It is higher, because a confirmation can need such a read.
	maxUrgentReadConns = 128
)

type classKey struct{}

// WithClass gives the reads of a request its class. Reads without a class are urgent. If ctx already has a class, it
// keeps that class, so that all steps of an urgent request are urgent.
func WithClass(ctx context.Context, class allocator.Class) context.Context {
	if ctx.Value(classKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, classKey{}, class)
}

// poolFor returns the connections for a read.
func (c *Client) poolFor(ctx context.Context) *peerhttp.Pool {
	if class, ok := ctx.Value(classKey{}).(allocator.Class); ok && !class.IsUrgent() {
		return c.crowdReads
	}
	return c.urgentReads
}
