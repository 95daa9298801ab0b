package shardrpc

import (
	"context"

	"stockade/allocator"
)

// BulkJobRequest asks the leader of allocator.BulkJobShard for the entries of a bulk job. The read is linearizable.
type BulkJobRequest struct {
	Job        allocator.Key `json:"Job"`
	FirstEntry int           `json:"From"` // The index of the first entry to return.
}

func (r BulkJobRequest) isValid() bool { return r.FirstEntry >= 0 }

// BulkJobResponse is the response to a BulkJobRequest.
type BulkJobResponse struct {
	Page   allocator.BulkJobPage `json:"Page"`
	Reason Reason                `json:"Reason"` // Page is valid only if this is ReasonNone.
	Leader NodeID                `json:"Leader"`
}

// ReadBulkJob implements Node.
func (c *Client) ReadBulkJob(ctx context.Context, r BulkJobRequest) (BulkJobResponse, error) {
	return callHTTP[BulkJobResponse](ctx, c, "bulk-job", r)
}

// ReadBulkJob reads entries of a bulk job, and retries until ctx ends. The error is an *UnavailableError.
func (d *Dispatcher) ReadBulkJob(ctx context.Context, r BulkJobRequest) (allocator.BulkJobPage, error) {
	var page allocator.BulkJobPage
	err := d.readFromLeader(ctx, allocator.BulkJobShard, func(ctx context.Context, n Node) (Reason, NodeID, error) {
		response, err := n.ReadBulkJob(ctx, r)
		page = response.Page
		return response.Reason, response.Leader, err
	})
	return page, err
}
