package router

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/shard/shardrpc"
)

// MaxListedGroupMembers is the highest limit for LimitGroupMembers. Each shard is asked for one more row.
const MaxListedGroupMembers = shardrpc.MaxSKUsPerListOrLookup - 1

const (
	// maxGroupReads limits the groups whose members FindDivergences reads. In further groups, it compares only the SKUs of the
	// change with each other.
	maxGroupReads = 100
	// groupReadTimeout limits all of those reads, so that an unreachable shard does not delay a change for long.
	groupReadTimeout = 3 * time.Second
)

// LimitGroupMembers returns up to limit SKUs of a limit group, sorted by name. Its cost depends on the size of the
// group, and not on that of the catalog. isComplete is false if the group has more SKUs.
func (r *stockOps) LimitGroupMembers(
	ctx context.Context, name string, limit int,
) (members []allocator.SKUSummary, isComplete bool, err error) {
	if name == "" || len(name) > allocator.MaxLimitGroupLen {
		return nil, true, nil
	}
	responses, err := r.listAtAllAnchors(ctx, shardrpc.ListSKUsRequest{LimitGroup: allocator.NewLimitGroup(name), Limit: limit + 1})
	if err != nil {
		return nil, false, err
	}
	for _, response := range responses {
		members = append(members, response.SKUs...)
	}
	slices.SortFunc(members, func(a, b allocator.SKUSummary) int { return cmp.Compare(a.SKU, b.SKU) })
	return members[:min(len(members), limit)], len(members) <= limit, nil
}

// CheckGroupSpellings returns an objection for each SKU that would start a second spelling of a limit group. It also sets
// groups.Shared. Its cost does not depend on the size of the catalog.
func (r *stockOps) CheckGroupSpellings(ctx context.Context, groups *plan.Groups) ([]api.Objection, error) {
	sizes := make(map[string]int)
	joined := slices.Compact(slices.Sorted(maps.Values(groups.Joiners())))
	for names := range slices.Chunk(joined, shardrpc.MaxSKUsPerListOrLookup) {
		responses, err := r.listAtAllAnchors(ctx, shardrpc.ListSKUsRequest{SpellingsOfGroups: names})
		if err != nil {
			return nil, err
		}
		ofPart := make(map[string]int) // A group can be a spelling of names in two parts.
		for _, response := range responses {
			for group, size := range response.GroupSizes {
				ofPart[group] += size
			}
		}
		maps.Copy(sizes, ofPart)
	}
	groups.FindShared(sizes)
	return groups.SecondSpellings(sizes), nil
}

// FindDivergences returns the warnings about the limit groups whose SKUs would differ, in the order of the groups' names.
func (r *stockOps) FindDivergences(ctx context.Context, groups *plan.Groups) (found []plan.Divergence) {
	ctx, cancel := context.WithTimeout(ctx, groupReadTimeout)
	defer cancel()
	var readErr error
	for i, group := range groups.Changed() {
		var members []allocator.SKUSummary
		if i < maxGroupReads && readErr == nil {
			members, _, readErr = r.LimitGroupMembers(ctx, group, MaxListedGroupMembers) // A part can only miss a difference.
			if readErr != nil {
				found = append(found, groups.NotCompared(group))
			}
		}
		terms := make(map[string]plan.Terms, len(members))
		for i := range members {
			terms[string(members[i].SKU)] = plan.TermsOf(&members[i].Policy)
		}
		if divergence, diverges := groups.FindDivergence(group, terms, api.TimeOf(r.logTime())); diverges {
			found = append(found, divergence)
		}
	}
	return found
}

// listAtAllAnchors sends a request to each anchor shard, and returns their responses.
func (r *stockOps) listAtAllAnchors(ctx context.Context, request shardrpc.ListSKUsRequest) ([]shardrpc.ListSKUsResponse, error) {
	ctx, release, err := r.admitSyncOperation(ctx, administrationClass)
	if err != nil {
		return nil, err
	}
	defer release()
	responses := make([]shardrpc.ListSKUsResponse, r.anchorShardCount)
	err = InParallel(maxParallelShardReads, len(responses), func(shard int) (err error) {
		toShard := request
		toShard.Shard = allocator.ShardID(shard)
		responses[shard], err = r.dispatcher.ListSKUs(ctx, toShard)
		return err
	})
	return responses, asUnavailable(err)
}
