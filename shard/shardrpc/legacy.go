package shardrpc

import (
	"context"
	"errors"
	"slices"
	"sync"

	"stockade/allocator"
)

// MaxSKUsPerLevelStream limits the SKUs to which the LevelsRequests of one stream subscribe.
const MaxSKUsPerLevelStream = 1024

// LevelsRequest is a poll from a release before format 9. It asks for the stock levels that have changed since the
// previous poll of the same stream.
type LevelsRequest struct {
	StreamID    uint64          `json:"Stream"`
	PollNumber  uint64          `json:"Probe"` // The first poll of a stream has the number 1.
	Subscribe   []allocator.SKU `json:"Add"`
	Unsubscribe []allocator.SKU `json:"Drop"`
}

// LevelsResponse is the response to a LevelsRequest.
type LevelsResponse struct {
	PollNumber uint64        `json:"Probe"`
	Shards     []ShardLevels `json:"Shards"`
	Terms      []ShardTerm   `json:"Terms"`
}

// ShardLevels has the changed stock levels of a shard that the node leads.
type ShardLevels struct {
	Shard allocator.ShardID `json:"Shard"`
	// The stream's levels include every write that the shard acknowledged before the poll AsOfPoll was sent. It is 0
	// if changes are missing.
	AsOfPoll uint64                   `json:"AsOf"`
	Changed  []allocator.BucketReport `json:"Changed"`
}

// ShardTerm is a replica's current Raft term. An old leader trusts its own levels only while a quorum is in its term.
type ShardTerm struct {
	Shard allocator.ShardID `json:"Shard"`
	Term  uint64            `json:"Term"`
}

// readStockWithJSON performs a stock read with BucketsRequests, for the formats before StockRequest.binarySince.
func readStockWithJSON(ctx context.Context, node Node, r StockRequest) (StockResponse, error) {
	var reports []allocator.BucketReport
	for skus := range slices.Chunk(r.SKUs, MaxSKUsPerBucketsRequest) {
		request := BucketsRequest{
			SKU: skus[0], ExtraSKUs: skus[1:], Shards: []allocator.ShardID{r.Shard}, Strong: r.Strong,
			PackExtraSKUs: !r.WithPolicies && !r.WithAllocations && !r.WithWaitlists, WithGrantedAllocations: r.WithAllocations,
		}
		response, err := readOneShard(ctx, node, request)
		if err != nil || response.Reason != ReasonNone {
			return StockResponse{Reason: response.Reason, Leader: response.Leader}, err
		}
		extra, err := extraSKUReports(ctx, node, request, response)
		if err != nil {
			return StockResponse{}, err
		}
		reports = append(append(reports, *response.Report), extra...)
	}
	// The reports are from different moments, so they claim the position and the active shards of the newest one.
	for i := range reports {
		reports[0].ActiveShards = max(reports[0].ActiveShards, reports[i].ActiveShards)
		reports[0].AppliedCommands = max(reports[0].AppliedCommands, reports[i].AppliedCommands)
	}
	nextReport := func(allocator.SKU) (report allocator.BucketReport) {
		report, reports = reports[0], reports[1:]
		return report
	}
	return StockResponse{Packed: r.Pack(nextReport)}, nil
}

// readOneShard sends a request for one shard. Unless there is an error, the response has a report or a reason.
func readOneShard(ctx context.Context, node Node, request BucketsRequest) (BucketResponse, error) {
	responses, err := node.ReadBuckets(ctx, request)
	if err != nil {
		return BucketResponse{}, err
	}
	if len(responses) != 1 || responses[0].Reason == ReasonNone && responses[0].Report == nil {
		return BucketResponse{}, errMalformedStockRead
	}
	return responses[0], nil
}

// extraSKUReports returns the reports of a request's ExtraSKUs. A node lists them, or packs them on request since
// format 6. A node of format 3 ignores them, and needs one more request per SKU.
func extraSKUReports(
	ctx context.Context, node Node, request BucketsRequest, response BucketResponse,
) ([]allocator.BucketReport, error) {
	if len(response.ExtraSKUReports) == len(request.ExtraSKUs) {
		return response.ExtraSKUReports, nil
	}
	if len(response.PackedExtraSKUs) > 0 {
		return UnpackStock(response.PackedExtraSKUs, response.Shard, request.ExtraSKUs)
	}
	reports := make([]allocator.BucketReport, len(request.ExtraSKUs))
	errs := make([]error, len(request.ExtraSKUs))
	var requests sync.WaitGroup
	for i, sku := range request.ExtraSKUs {
		requests.Go(func() {
			single, err := readOneShard(ctx, node, BucketsRequest{SKU: sku, Shards: request.Shards, Strong: request.Strong})
			if err != nil || single.Report == nil {
				errs[i] = errors.Join(ErrUnreachable, err)
				return
			}
			reports[i] = *single.Report
		})
	}
	requests.Wait()
	return reports, errors.Join(errs...)
}

// maxParallelPrefixReads limits the concurrent reads of one call of checkPrefixWithReads.
const maxParallelPrefixReads = 256

// checkPrefixWithReads serves a PrefixRequest for a node that does not announce short reads. Such a node does not know
// the request, so each reservation is read linearizably.
func checkPrefixWithReads(ctx context.Context, node Node, r PrefixRequest) (PrefixResponse, error) {
	verdicts := make([]PrefixVerdict, 0, len(r.Seqs))
	for seqs := range slices.Chunk(r.Seqs, maxParallelPrefixReads) {
		responses := make([]ReservationResponse, len(seqs))
		errs := make([]error, len(seqs))
		var reads sync.WaitGroup
		for i, seq := range seqs {
			request := ReservationRequest{ID: allocator.ReservationID{Shard: r.Shard, Seq: seq}, IncludeReceipts: true}
			reads.Go(func() { responses[i], errs[i] = node.ReadReservation(ctx, request) })
		}
		reads.Wait()
		for i := range responses {
			response := &responses[i]
			if errs[i] != nil || response.Reason != ReasonNone {
				return PrefixResponse{Reason: response.Reason, Leader: response.Leader}, errs[i]
			}
			verdicts = append(verdicts, r.VerdictFor(response.Reservation, response.Found))
		}
	}
	return PrefixResponse{Verdicts: verdicts}, nil
}
