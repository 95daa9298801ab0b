package router

import (
	"cmp"
	"context"
	"slices"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// MaxListedGroupMembers is the highest limit for LimitGroupMembers. Each shard is asked for one more row.
const MaxListedGroupMembers = shardrpc.MaxSKUsPerListOrLookup - 1

// LimitGroupMembers returns up to limit SKUs of a limit group, sorted by name. Its cost depends on the size of the
// group, and not on that of the catalog. isComplete is false if the group has more SKUs.
func (r *stockOps) LimitGroupMembers(
	ctx context.Context, name string, limit int,
) (members []allocator.SKUSummary, isComplete bool, err error) {
	if name == "" || len(name) > allocator.MaxLimitGroupLen {
		return nil, true, nil
	}
	ctx, release, err := r.admitSyncOperation(ctx, administrationClass)
	if err != nil {
		return nil, false, err
	}
	defer release()
	group := allocator.NewLimitGroup(name)
	responses := make([]shardrpc.ListSKUsResponse, r.anchorShardCount)
	err = InParallel(maxParallelShardReads, len(responses), func(shard int) (err error) {
		request := shardrpc.ListSKUsRequest{Shard: allocator.ShardID(shard), LimitGroup: group, Limit: limit + 1}
		responses[shard], err = r.dispatcher.ListSKUs(ctx, request)
		return err
	})
	if err != nil {
		return nil, false, asUnavailable(err)
	}
	for _, response := range responses {
		members = append(members, response.SKUs...)
	}
	slices.SortFunc(members, func(a, b allocator.SKUSummary) int { return cmp.Compare(a.SKU, b.SKU) })
	return members[:min(len(members), limit)], len(members) <= limit, nil
}
