package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// maxHashedCounters is the number of counters that one buyer can have in buyerIndex.hashed. Their slots fill one cache line.
const maxHashedCounters = 8

// buyerIndex finds the counters of a buyer, including the outdated ones. It is derived from the counters, and is not
// part of a snapshot.
//
// Most buyers have few counters, which all have the hash of the buyer, so that listing them needs no extra memory. Many
// equal hashes would slow down every search, so a buyer with more counters has a list instead.
type buyerIndex struct {
	hashed container.Index
	// listed has the counters of the other buyers, sorted by bucket. A buyer stays here until its last counter is removed.
	listed      map[allocator.BuyerHash][]uint32
	numInListed int
}

// counterBuffer lets countersOf return the hashed counters of a buyer without an allocation.
type counterBuffer [maxHashedCounters]uint32

func newBuyerIndex() buyerIndex {
	return buyerIndex{hashed: container.NewIndex(), listed: make(map[allocator.BuyerHash][]uint32)}
}

// len returns the number of counters in the index.
func (x *buyerIndex) len() int { return x.hashed.Len() + x.numInListed }

func (x *buyerIndex) estimateMemory() int64 {
	const listBytes, listedCounterBytes = 64, 6
	return x.hashed.MemoryBytes() + int64(len(x.listed))*listBytes + int64(x.numInListed)*listedCounterBytes
}

// countersOf returns the indexes of a buyer's counters, and whether they are a list. The result is valid until the
// index changes.
func (c *buyerCounters) countersOf(buyer *allocator.BuyerHash, buffer *counterBuffer) (indexes []uint32, isListed bool) {
	indexes = buffer[:0]
	probe := c.byBuyer.hashed.Probe(container.HashKey(buyer))
	for index, ok := probe.Next(); ok; index, ok = probe.Next() {
		if c.entries.At(index).buyer == *buyer {
			indexes = append(indexes, index)
		}
	}
	if len(indexes) > 0 {
		return indexes, false
	}
	indexes, isListed = c.byBuyer.listed[*buyer]
	return indexes, isListed
}

// hasCounters reports whether a buyer has units of any SKU.
func (c *buyerCounters) hasCounters(buyer *allocator.BuyerHash) bool {
	indexes, _ := c.countersOf(buyer, new(counterBuffer))
	return len(indexes) > 0
}

// searchList returns the position of the first counter in a list whose bucket is not less than the given one.
func (c *buyerCounters) searchList(list []uint32, bucket uint32) int {
	at, _ := slices.BinarySearchFunc(list, bucket, func(index, bucket uint32) int {
		return cmp.Compare(c.entries.At(index).bucket, bucket)
	})
	return at
}

// find returns the reference of the current counter for a buyer and a bucket, or 0 if there is none.
func (c *buyerCounters) find(buyer *allocator.BuyerHash, bucket uint32) uint32 {
	indexes, isListed := c.countersOf(buyer, new(counterBuffer))
	if isListed {
		indexes = indexes[c.searchList(indexes, bucket):]
	}
	for _, index := range indexes {
		e := c.entries.At(index)
		if e.bucket == bucket && !c.isOutdated(e) {
			return index + 1
		}
		if isListed && e.bucket != bucket {
			break
		}
	}
	return 0
}

// addToIndex adds the counter at an index, which must have its buyer and its bucket.
func (c *buyerCounters) addToIndex(index uint32) {
	x, e := &c.byBuyer, c.entries.At(index)
	hash := container.HashKey(&e.buyer)
	indexes, isListed := c.countersOf(&e.buyer, new(counterBuffer))
	if !isListed && len(indexes) < maxHashedCounters {
		x.hashed.Insert(hash, index)
		return
	}
	if !isListed {
		for _, moved := range indexes {
			x.hashed.Remove(hash, moved)
			c.addToList(moved)
		}
	}
	c.addToList(index)
}

func (c *buyerCounters) addToList(index uint32) {
	x, e := &c.byBuyer, c.entries.At(index)
	list := x.listed[e.buyer]
	x.listed[e.buyer] = slices.Insert(list, c.searchList(list, e.bucket), index)
	x.numInListed++
}

// removeFromIndex removes the counter at an index, which must still have its buyer and its bucket.
func (c *buyerCounters) removeFromIndex(index uint32) {
	x, e := &c.byBuyer, c.entries.At(index)
	if x.hashed.Remove(container.HashKey(&e.buyer), index) {
		return
	}
	list := x.listed[e.buyer]
	first := c.searchList(list, e.bucket)
	offset := slices.Index(list[first:], index)
	if offset < 0 {
		return
	}
	x.numInListed--
	if len(list) == 1 {
		delete(x.listed, e.buyer)
		return
	}
	x.listed[e.buyer] = slices.Delete(list, first+offset, first+offset+1)
}

// isValidList reports whether the counters in a list all have the same buyer, and are sorted by bucket.
func (c *buyerCounters) isValidList(list []uint32) bool {
	isForeign := func(index uint32) bool { return c.entries.At(index).buyer != c.entries.At(list[0]).buyer }
	byBucket := func(a, b uint32) int { return cmp.Compare(c.entries.At(a).bucket, c.entries.At(b).bucket) }
	return !slices.ContainsFunc(list, isForeign) && slices.IsSortedFunc(list, byBucket)
}

// checkIndex verifies that the index contains exactly the counters that have a buyer.
func (c *buyerCounters) checkIndex() error {
	var numWithBuyer, numLists, numInListed int
	for index := range uint32(c.entries.Len()) {
		e := c.entries.At(index)
		if e.units == 0 || e.buyer == (allocator.BuyerHash{}) {
			continue
		}
		numWithBuyer++
		if list := c.byBuyer.listed[e.buyer]; len(list) > 0 && list[0] == index {
			numLists++
			numInListed += len(list)
			if !c.isValidList(list) {
				return invariantErrorf("invalid list of per-buyer counters %v", list)
			}
		}
		if !c.isOutdated(e) { // checkBuyerCounters searches for each current counter.
			continue
		}
		indexes, isListed := c.countersOf(&e.buyer, new(counterBuffer))
		if isListed {
			indexes = indexes[c.searchList(indexes, e.bucket):]
		}
		if !slices.Contains(indexes, index) {
			return invariantErrorf("per-buyer counter %d is not indexed", index)
		}
	}
	if numLists != len(c.byBuyer.listed) {
		return invariantErrorf("counted %d lists of per-buyer counters, expected %d", numLists, len(c.byBuyer.listed))
	}
	if numInListed != c.byBuyer.numInListed || numWithBuyer != c.byBuyer.len() {
		return invariantErrorf("%d per-buyer counters have a buyer, but %d are indexed", numWithBuyer, c.byBuyer.len())
	}
	return nil
}
