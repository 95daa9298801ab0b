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
// group, and not on that of the catalog. isComplete is false if the group has more SKUs, or if a node of an earlier
// release could not look them up.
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
	isComplete = true
	for _, response := range responses {
		// A node of an earlier release ignores the group, and returns the first page of all its SKUs. That page contains
		// all its members unless it is full.
		isComplete = isComplete && len(response.SKUs) <= limit
		isForeign := func(row allocator.SKUSummary) bool { return row.Policy.LimitGroup != group }
		members = append(members, slices.DeleteFunc(response.SKUs, isForeign)...)
	}
	slices.SortFunc(members, func(a, b allocator.SKUSummary) int { return cmp.Compare(a.SKU, b.SKU) })
	return members[:min(len(members), limit)], isComplete && len(members) <= limit, nil
}
