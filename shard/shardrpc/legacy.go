package shardrpc

import (
	"context"
	"slices"
	"sync"
)

// readExtraSKUsFromFormat3Node completes the responses of a format 3 node, which ignores BucketsRequest.ExtraSKUs, with
// one request per SKU. A shard that does not report every SKU keeps an incomplete response and counts as missing.
func readExtraSKUsFromFormat3Node(ctx context.Context, node Node, request BucketsRequest, responses []BucketResponse) {
	skipped := func(a BucketResponse) bool {
		return a.Report != nil && len(a.PackedExtraSKUs) == 0 && len(a.ExtraSKUReports) == 0
	}
	if !slices.ContainsFunc(responses, skipped) {
		return
	}
	bySKU := make([][]BucketResponse, len(request.ExtraSKUs))
	var requests sync.WaitGroup
	for i, sku := range request.ExtraSKUs {
		requests.Go(func() {
			single, err := node.ReadBuckets(ctx, BucketsRequest{SKU: sku, Shards: request.Shards, Strong: request.Strong})
			if err == nil {
				bySKU[i] = single
			}
		})
	}
	requests.Wait()
	for i := range responses {
		for _, single := range bySKU {
			if i < len(single) && single[i].Report != nil {
				responses[i].ExtraSKUReports = append(responses[i].ExtraSKUReports, *single[i].Report)
			}
		}
	}
}
