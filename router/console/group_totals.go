package console

import (
	"cmp"
	"slices"

	"stockade/router/api"
)

// countedSKUs returns the SKUs that the total of a limit group covers. Untracked SKUs have no stock, so they count only
// in a group without other SKUs.
func countedSKUs(skus []api.SKU) []api.SKU {
	tracked := slices.DeleteFunc(slices.Clone(skus), func(sku api.SKU) bool { return !api.IsTracked(sku.Tracked) })
	if len(tracked) == 0 {
		return skus
	}
	return tracked
}

// totalOfGroup describes some SKUs as one, with the name of their group. The total has the schedule and the pause of the
// SKU that is closest to selling, so a product is on sale for as long as one of its sizes is.
func totalOfGroup(name string, skus []api.SKU) *api.SKU {
	lead := slices.MinFunc(skus, func(a, b api.SKU) int { return cmp.Compare(distanceFromSelling(&a), distanceFromSelling(&b)) })
	total := &api.SKU{SKU: name, Paused: lead.Paused, Policy: lead.Policy, Tracked: lead.Tracked, AsOf: lead.AsOf, Buckets: []api.Bucket{}}
	total.LowAt = 0 // The threshold of one size says nothing about the total.
	total.BackorderLimit = 0
	for i := range skus {
		addLevels(&total.Sums, &skus[i].Sums)
		total.BackorderLimit += skus[i].BackorderLimit
		total.Waiting += skus[i].Waiting
		total.Buckets = addBuckets(total.Buckets, skus[i].Buckets)
	}
	return total
}

// distanceFromSelling ranks a SKU by what keeps it from selling. A SKU that is on sale has the rank 0.
func distanceFromSelling(sku *api.SKU) (rank int) {
	const scheduled, paused, ended, soldOut = 1, 2, 3, 4
	switch {
	case sku.Paused:
		rank = paused
	case sku.SaleStartsAt > sku.AsOf:
		rank = scheduled
	case sku.SaleEndsAt != 0 && sku.SaleEndsAt <= sku.AsOf:
		rank = ended
	}
	if sku.Available+sku.InTransit == 0 {
		rank += soldOut
	}
	return rank
}

func addLevels(total, more *api.Sums) {
	total.Booked += more.Booked
	total.Short += more.Short
	total.OnHand += more.OnHand
	total.Available += more.Available
	total.Reserved += more.Reserved
	total.Committed += more.Committed
	total.InTransit += more.InTransit
	total.SafetyStock += more.SafetyStock
	total.Backordered += more.Backordered
}

// addBuckets adds buckets to the totals of their shards, which are sorted by shard.
func addBuckets(totals, more []api.Bucket) []api.Bucket {
	for _, b := range more {
		i, found := slices.BinarySearchFunc(totals, b.Shard, func(total api.Bucket, shard int) int { return total.Shard - shard })
		if !found {
			totals = slices.Insert(totals, i, api.Bucket{Shard: b.Shard})
		}
		totals[i].Available += b.Available
		totals[i].Reserved += b.Reserved
		totals[i].Committed += b.Committed
	}
	return totals
}

// secondsWithGroupStock converts the seconds to their API form, with the total stock levels of some SKUs where those are
// known. measured has the levels that the Aggregator has read itself.
//
// A full sample omits only the SKUs that are not in demand, so such a SKU keeps its closest known levels. A partial
// sample may omit a SKU that is selling. Up to the last partial sample, a second therefore needs the levels of all SKUs.
func secondsWithGroupStock(skus []api.SKU, seconds []clusterSecond, measured map[int64][]api.BusySKU) []api.Second {
	closest := make(map[string]*api.Sums, len(skus))
	for i := range skus {
		closest[skus[i].SKU] = &skus[i].Sums
	}
	// observe updates closest from one second, and returns the number of SKUs for which that second has levels.
	observe := func(second *clusterSecond) int {
		seen := make(map[string]bool)
		for _, levels := range [][]api.BusySKU{second.skus, measured[second.At]} {
			for i := range levels {
				if name := levels[i].SKU; closest[name] != nil {
					closest[name] = &levels[i].Sums
					seen[name] = true
				}
			}
		}
		return len(seen)
	}
	all := make([]api.Second, len(seconds))
	convert := func(i, neededSKUs int) {
		all[i] = seconds[i].Second
		if observe(&seconds[i]) < neededSKUs {
			return
		}
		all[i].Stock = new(api.Sums)
		for _, levels := range closest {
			addLevels(all[i].Stock, levels)
		}
	}
	// Going backwards leaves each SKU with its first levels in the full samples.
	firstFull := len(seconds)
	for ; firstFull > 0 && !seconds[firstFull-1].mayOmitBusySKUs; firstFull-- {
		observe(&seconds[firstFull-1])
	}
	for i := firstFull; i < len(seconds); i++ {
		convert(i, 1)
	}
	for i := range firstFull {
		convert(i, len(skus))
	}
	return all
}
