package ledger

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"stockade/allocator"
)

// SKUIndex lists the buckets that a shard anchors, sorted by SKU name, so that the cost of a listing depends only
// on its length. The caller keeps the index beside the state. Names never change and buckets are never removed, so
// the index only needs to be extended. The zero value is an empty index. An index is immutable and safe for
// concurrent use.
type SKUIndex struct {
	sortedBuckets     []uint32
	nameHashes        []uint32 // The hash of each name, in the order of sortedBuckets.
	numBucketsScanned int      // The index covers the buckets with numbers below this.
}

// ExtendedTo returns an index that also contains the buckets added up to view v. The view must come from the same
// state as all earlier views, and must not be older than them. Every call must pass the same hashName.
func (n SKUIndex) ExtendedTo(v *View, hashName func(string) uint32) SKUIndex {
	var added []uint32
	for bucketNo := n.numBucketsScanned; bucketNo < v.stock.buckets.Len(); bucketNo++ {
		if v.stock.buckets.At(uint32(bucketNo)).isAnchor {
			added = append(added, uint32(bucketNo))
		}
	}
	n.numBucketsScanned = v.stock.buckets.Len()
	if added == nil {
		return n
	}
	slices.SortFunc(added, func(a, b uint32) int { return cmp.Compare(v.skuOfBucket(a), v.skuOfBucket(b)) })
	size := len(n.sortedBuckets) + len(added)
	buckets, hashes := make([]uint32, 0, size), make([]uint32, 0, size)
	copied := 0
	for _, bucketNo := range added {
		name := v.skuOfBucket(bucketNo)
		at := copied + v.searchByName(n.sortedBuckets[copied:], name)
		buckets = append(buckets, n.sortedBuckets[copied:at]...)
		buckets = append(buckets, bucketNo)
		hashes = append(hashes, n.nameHashes[copied:at]...)
		hashes = append(hashes, hashName(string(name)))
		copied = at
	}
	buckets = append(buckets, n.sortedBuckets[copied:]...)
	hashes = append(hashes, n.nameHashes[copied:]...)
	n.sortedBuckets, n.nameHashes = buckets, hashes
	return n
}

// FilterByHash returns the part of the index whose names have a matching hash. It reads no bucket, so it needs only a few
// milliseconds for a million SKUs. The result must not be extended.
func (n SKUIndex) FilterByHash(matches func(hash uint32) bool) SKUIndex {
	var part SKUIndex
	for i, hash := range n.nameHashes {
		if matches(hash) {
			part.sortedBuckets = append(part.sortedBuckets, n.sortedBuckets[i])
			part.nameHashes = append(part.nameHashes, hash)
		}
	}
	return part
}

// UnfrozenView returns a view of the live state, which is valid only until the state changes. It also reports
// whether index n, which must come from this state, covers all buckets.
func (s *State) UnfrozenView(n SKUIndex) (*View, bool) {
	return (*View)(&s.persistentState), n.numBucketsScanned == s.stock.buckets.Len()
}

func (v *View) skuOfBucket(bucketNo uint32) allocator.SKU { return v.stock.buckets.At(bucketNo).sku() }

// searchByName returns the index of the first bucket in sorted whose SKU name is not less than name.
func (v *View) searchByName(sorted []uint32, name allocator.SKU) int {
	at, _ := slices.BinarySearchFunc(sorted, name, func(bucketNo uint32, name allocator.SKU) int {
		return cmp.Compare(v.skuOfBucket(bucketNo), name)
	})
	return at
}

// SKURow gives access to one SKU during an iteration. It is valid only until the next step.
type SKURow struct {
	view *View
	*bucket
}

// AnchoredSKURows iterates in name order over the SKUs that this shard anchors. It selects the names that start with
// prefix and are greater than the argument after. The index must have been extended to this view.
func (v *View) AnchoredSKURows(names SKUIndex, prefix string, after allocator.SKU) iter.Seq[SKURow] {
	return func(yield func(SKURow) bool) {
		start := v.searchByName(names.sortedBuckets, max(after, allocator.SKU(prefix)))
		for chunk := range slices.Chunk(names.sortedBuckets[start:], prefetchChunkSize) {
			v.prefetchBuckets(chunk)
			for _, bucketNo := range chunk {
				b := v.stock.buckets.At(bucketNo)
				if !strings.HasPrefix(string(b.sku()), prefix) {
					return
				}
				if b.sku() > after && !b.policy.Deleted && !yield(SKURow{v, b}) {
					return
				}
			}
		}
	}
}

// prefetchChunkSize is the number of buckets that a listing prefetches at once. Three chunks cover the usual page of
// 100 rows and the row that follows it.
const prefetchChunkSize = 34

// prefetchBuckets loads buckets and their metadata into the CPU cache. In name order, buckets are scattered across
// memory, and the CPU overlaps the cache misses only in a tight loop. The result is meaningless, but keeps the
// compiler from removing the reads.
//
//go:noinline
func (v *View) prefetchBuckets(buckets []uint32) (sum int64) {
	for _, bucketNo := range buckets {
		b := v.stock.buckets.At(bucketNo)
		sum += int64(b.policy.Version)
		sum += int64(b.policy.SaleEnds + b.policy.Incarnation + b.created)
		sum += int64(b.accounts[0] + b.initialAndRestocked + b.shipped + b.unitsNotInStock)
		sum += int64(b.nameLen + b.name[31])
	}
	for _, bucketNo := range buckets {
		if text := (SKURow{v, v.stock.buckets.At(bucketNo)}).Metadata(); len(text) > 0 {
			sum += int64(text[0])
		}
	}
	return sum
}

// SKU returns the SKU's name, which shares the memory of the view.
func (l SKURow) SKU() allocator.SKU { return l.sku() }

// Policy returns the SKU's policy. The caller must not modify it.
func (l SKURow) Policy() *allocator.Policy { return &l.policy }

// Created returns the log time at which the SKU was created.
func (l SKURow) Created() allocator.Millis { return l.created }

// Available returns the available units in this shard's bucket, or allocator.UntrackedAvailable for an untracked SKU.
func (l SKURow) Available() allocator.Quantity { return l.reservableUnits() }

// IsLowInStock reports whether the SKU has a low-stock threshold and was last reported as low or sold out. The stock
// alerts cover all shards, so the result needs no other shard.
func (l SKURow) IsLowInStock() bool {
	return l.policy.LowAt > 0 && (l.reportedAlertLevel == alertLevelLow || l.reportedAlertLevel == alertLevelSoldOut)
}

// HasShortfall reports whether units of the SKU that count as in stock are missing.
func (l SKURow) HasShortfall() bool { return (*persistentState)(l.view).shortfall(l.bucket) > 0 }

// Metadata returns the SKU's metadata. The caller must not modify it.
func (l SKURow) Metadata() []byte {
	if l.metadataRef == 0 {
		return nil
	}
	return *l.view.stock.metadata.At(l.metadataRef - 1)
}

// Summary returns a copy of the SKU's policy and stock levels for a listing.
func (l SKURow) Summary() allocator.SKUSummary {
	return allocator.SKUSummary{
		SKU:      l.sku().Clone(),
		Policy:   l.policy,
		Created:  l.created,
		Updated:  l.updated,
		SKUStock: (*persistentState)(l.view).stockLevelsOf(l.bucket),
		LowStock: l.IsLowInStock(),
	}
}
