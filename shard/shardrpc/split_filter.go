package shardrpc

import (
	"context"
	"errors"
	"slices"
)

// SplitFilterResponse contains the ledger.SplitFilter of shard 0. Between processes, it is sent as a stream of such
// responses, each with a part of the filter.
type SplitFilterResponse struct {
	Filter []byte `json:"Filter"` // Filter is valid only if Reason is ReasonNone.
	Len    int    `json:"Len"`    // The length of the whole filter, in bytes.
	Reason Reason `json:"Reason"`
	Leader NodeID `json:"Leader"`
}

const (
	// MaxSplitFilterLen limits the length of a filter, in bytes.
	MaxSplitFilterLen = 256 << 20

	splitFilterPartLen = 1 << 20
)

var errIncompleteFilter = errors.New("the filter of shard 0 is incomplete")

// sendInParts sends a response as a stream.
func (r SplitFilterResponse) sendInParts(send func(SplitFilterResponse) error) error {
	if len(r.Filter) == 0 {
		return send(r)
	}
	for part := range slices.Chunk(r.Filter, splitFilterPartLen) {
		if err := send(SplitFilterResponse{Filter: part, Len: len(r.Filter)}); err != nil {
			return err
		}
	}
	return nil
}

// ReadSplitFilter implements Node. A part of a filter would give wrong results, so it checks the length.
func (c *Client) ReadSplitFilter(ctx context.Context) (SplitFilterResponse, error) {
	var whole SplitFilterResponse
	err := callHTTPStreaming(ctx, c, "split-filter", struct{}{}, func(part SplitFilterResponse) error {
		if len(whole.Filter)+len(part.Filter) > MaxSplitFilterLen {
			return errLimitExceeded
		}
		part.Filter = append(whole.Filter, part.Filter...)
		whole = part
		return nil
	})
	if err == nil && len(whole.Filter) != whole.Len {
		err = c.wrapError("split-filter", errIncompleteFilter)
	}
	return whole, err
}

// ReadSplitFilter makes one attempt to read the filter of shard 0 from its leader. A failure does not count as an
// outage of the shard, because reservations work without the filter.
func (d *Dispatcher) ReadSplitFilter(ctx context.Context) (filter []byte, ok bool) {
	id, node, ok := d.dir.Leader(0)
	if !ok {
		return nil, false
	}
	response, err := node.ReadSplitFilter(ctx)
	if err != nil {
		return nil, false
	}
	if response.Reason == ReasonNotLeader {
		d.dir.ForgetLeader(0, id)
		d.dir.LearnLeader(0, response.Leader)
	}
	return response.Filter, response.Reason == ReasonNone
}
