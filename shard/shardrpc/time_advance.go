package shardrpc

import (
	"context"
	"time"

	"stockade/allocator"
)

// TimeAdvanceRequest asks a shard's leader what would happen early if its log time jumped forward.
type TimeAdvanceRequest struct {
	Shard allocator.ShardID `json:"Shard"`
	To    allocator.Millis  `json:"To"`
}

// TimeAdvanceResponse is the response to a TimeAdvanceRequest.
type TimeAdvanceResponse struct {
	Skipped allocator.Millis             `json:"Skipped"` // The length of the jump, or 0 if the shard has reached the time.
	Effects allocator.TimeAdvanceEffects `json:"Effects"`
	Reason  Reason                       `json:"Reason"` // The fields above are valid only if this is ReasonNone.
	Leader  NodeID                       `json:"Leader"`
}

// PreviewTimeAdvance implements Node.
func (c *Client) PreviewTimeAdvance(ctx context.Context, r TimeAdvanceRequest) (TimeAdvanceResponse, error) {
	return callHTTP[TimeAdvanceResponse](ctx, c, "time-advance", r)
}

// PreviewTimeAdvance asks a shard what would happen if its log time jumped to the reading of a clock. It retries until
// ctx ends, each time with a new reading. The error is an *UnavailableError.
func (d *Dispatcher) PreviewTimeAdvance(
	ctx context.Context, shard allocator.ShardID, readClock func() time.Time,
) (response TimeAdvanceResponse, err error) {
	err = d.readFromLeader(ctx, shard, func(ctx context.Context, n Node) (Reason, NodeID, error) {
		var err error
		response, err = n.PreviewTimeAdvance(ctx, TimeAdvanceRequest{Shard: shard, To: allocator.Millis(readClock().UnixMilli())})
		return response.Reason, response.Leader, err
	})
	return response, err
}
