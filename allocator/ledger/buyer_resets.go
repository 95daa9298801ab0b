package ledger

import (
	"cmp"

	"stockade/allocator"
	"stockade/allocator/internal/container"
	"stockade/allocator/internal/records"
)

// A reset restarts the count of one buyer, or of all buyers, at zero. From format 7 on, it stores the shard's last
// sequence number. Reservations up to that number predate the reset, and their lines never refer to a current counter
// again. A return or a limit backfill therefore cannot mistake them for new purchases. Units that such a reservation
// gains later do count (grown_lines.go).
//
// A reset of all buyers takes effect at once, because it starts a new generation of counters. The outdated counters
// lose their purged units in the background, and are freed when no record refers to them anymore. Until then, they keep
// their buyers in shard 0 after a split, so that it can still check the limits of their waitlist entries.

// maxCountersSweptPerTimestamp limits the counters that sweepOutdatedCounters examines at one timestamp.
const maxCountersSweptPerTimestamp = 8192

// buyerResets contains the latest resets of per-buyer counts. It is empty before format 7.
type buyerResets struct {
	ofBuckets        container.SortedList[bucketReset]
	ofBuyers         container.PagedArray[buyerReset]
	byBuyerAndBucket container.Index // The index of ofBuyers.
	numToSweep       uint32          // Outdated counters below this index may still have purged units.
}

// bucketReset is the latest reset of all buyers of a bucket.
type bucketReset struct {
	bucket     uint32
	generation uint32 // The number of such resets.
	lastSeq    uint64
}

// Compare orders resets by bucket.
func (r bucketReset) Compare(other bucketReset) int { return cmp.Compare(r.bucket, other.bucket) }

// buyerReset is the latest reset of one buyer's count for a bucket.
type buyerReset struct {
	buyer   allocator.BuyerHash // Zero after the buyer was erased.
	lastSeq uint64
	bucket  uint32
}

func (r *buyerResets) isEmpty() bool { return r.ofBuckets.Len() == 0 && r.ofBuyers.Len() == 0 }

func (r *buyerResets) freeze() buyerResets {
	return buyerResets{ofBuckets: r.ofBuckets.Freeze(), ofBuyers: r.ofBuyers.Freeze(), numToSweep: r.numToSweep}
}

// ofBucket returns the latest reset of all buyers of a bucket, or the zero value if there was none.
func (r *buyerResets) ofBucket(bucket uint32) bucketReset {
	if reset := r.ofBuckets.Find(bucketReset{bucket: bucket}); reset != nil {
		return *reset
	}
	return bucketReset{}
}

// findBuyer returns the index of a buyer's entry in ofBuyers, and reports whether there is one.
func (r *buyerResets) findBuyer(buyer *allocator.BuyerHash, bucket uint32) (index uint32, ok bool) {
	probe := r.byBuyerAndBucket.Probe(hashBuyerAndBucket(buyer, bucket))
	for index, ok = probe.Next(); ok; index, ok = probe.Next() {
		if e := r.ofBuyers.At(index); e.bucket == bucket && e.buyer == *buyer {
			return index, true
		}
	}
	return 0, false
}

// estimateMemory returns the approximate number of bytes that the resets use.
func (r *buyerResets) estimateMemory() int64 {
	const bucketResetBytes, buyerResetBytes = 16, 32
	return int64(r.ofBuckets.Len())*bucketResetBytes + int64(r.ofBuyers.Cap())*buyerResetBytes + r.byBuyerAndBucket.MemoryBytes()
}

// isOutdated reports whether all buyers were reset after a counter was created. The counter must be in use.
func (c *buyerCounters) isOutdated(e *buyerCounter) bool {
	return e.generationOrNextFreeRef != c.resets.ofBucket(e.bucket).generation
}

// predatesReset reports whether a reservation was created before the latest reset of a buyer's count for a bucket.
func (c *buyerCounters) predatesReset(buyer *allocator.BuyerHash, bucket uint32, seq uint64) bool {
	if c.resets.isEmpty() || *buyer == (allocator.BuyerHash{}) {
		return false
	}
	if seq <= c.resets.ofBucket(bucket).lastSeq {
		return true
	}
	index, ok := c.resets.findBuyer(buyer, bucket)
	return ok && seq <= c.resets.ofBuyers.At(index).lastSeq
}

// recordBuyerReset stores the latest reset of one buyer's count.
func (c *buyerCounters) recordBuyerReset(reset buyerReset) {
	index, ok := c.resets.findBuyer(&reset.buyer, reset.bucket)
	if !ok {
		index = c.resets.ofBuyers.AppendZero(c.copyOnWriteEpoch)
		c.resets.byBuyerAndBucket.Insert(hashBuyerAndBucket(&reset.buyer, reset.bucket), index)
	}
	*c.resets.ofBuyers.Edit(index, c.copyOnWriteEpoch) = reset
}

// eraseBuyerResets removes a buyer from the resets in the part of the data that the command selects.
func (c *buyerCounters) eraseBuyerResets(cmd *allocator.EraseBuyer) {
	n := c.resets.ofBuyers.Len()
	for first := int(cmd.Part) * records.RecordsPerPage; first < n; first += int(cmd.Parts) * records.RecordsPerPage {
		for index := uint32(first); int(index) < min(first+records.RecordsPerPage, n); index++ {
			if e := c.resets.ofBuyers.At(index); e.buyer == cmd.Buyer {
				c.resets.byBuyerAndBucket.Remove(hashBuyerAndBucket(&e.buyer, e.bucket), index)
				*c.resets.ofBuyers.Edit(index, c.copyOnWriteEpoch) = buyerReset{}
			}
		}
	}
}

// resetAllBuyers applies an allocator.ResetBuyerCounts.
func (s *State) resetAllBuyers(cmd *allocator.ResetBuyerCounts) {
	resets := &s.buyerCounters.resets
	for _, bucketNo := range s.bucketsOfSKUAndGroup(cmd.SKU, cmd.LimitGroup) {
		reset := resets.ofBuckets.Edit(bucketReset{bucket: bucketNo}, s.buyerCounters.copyOnWriteEpoch)
		reset.generation++
		reset.lastSeq = s.records.LastSeq()
		resets.numToSweep = uint32(s.buyerCounters.entries.Len())
	}
}

// sweepOutdatedCounters removes the purged units of some outdated counters, which frees those without records.
func (c *buyerCounters) sweepOutdatedCounters() {
	if c.resets.numToSweep == 0 {
		return
	}
	for range min(c.resets.numToSweep, maxCountersSweptPerTimestamp) {
		ref := c.resets.numToSweep
		c.resets.numToSweep--
		if e := c.entries.At(ref - 1); e.purgedUnits != 0 && c.isOutdated(e) {
			c.dropPurgedUnits(ref)
		}
	}
	if c.resets.numToSweep == 0 {
		c.dropGrownLinesOfResetCounters()
	}
}
