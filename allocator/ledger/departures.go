package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// A stock file can say how many units its source had reserved for orders at the time of a count. To find the orders that
// Stockade does not know, an import needs the units that were committed at that time:
//
//	committed at the count == the unshipped units that were sold before it + those of them that have departed since
//
// Each shard therefore logs when committed units ship or are canceled, for as long as a count may be old. A missing entry
// makes an order look foreign, which can only sell less.

// maxDepartures limits the log to 8 MiB.
const maxDepartures = 1 << 18

// departure describes units that have stopped being committed.
type departure struct {
	bucket uint32
	units  allocator.Quantity
	soldAt allocator.Millis // The latest time at which the units can have been sold.
	leftAt allocator.Millis
}

// departureLog lists the departures in the order of their commands. Entries never change, so a view shares their memory.
type departureLog []departure

// logDepartureOfLine logs the unshipped units that a command has selected. A pre-order is left out until its units have
// arrived, as in countUnshippedSales.
func (s *State) logDepartureOfLine(sale *loadedSale, l *saleLine, at allocator.Millis) {
	if !l.progress.AwaitsUnits() {
		soldAt := max(sale.soldAt, l.progress.CountsAsSoldAt)
		s.logDeparture(departure{bucket: l.bucket, units: l.selectedUnshipped, soldAt: soldAt, leftAt: at})
	}
}

// logDeparture appends a departure, whose leftAt may be zero for now.
func (s *State) logDeparture(d departure) {
	d.leftAt = s.timeOrLogTime(d.leftAt)
	if !s.usesRules13() || d.units <= 0 || d.soldAt >= d.leftAt || s.stock.at(d.bucket).policy.Untracked {
		return
	}
	if len(s.departures) == maxDepartures {
		s.departures = s.departures[1:]
	}
	s.departures = append(s.departures, d)
}

// prune drops the first entries while no count can need them.
func (l *departureLog) prune(now allocator.Millis) {
	first := slices.IndexFunc(*l, func(d departure) bool { return d.leftAt >= now-allocator.MaxInventoryCountAge })
	if first < 0 {
		*l = nil
	} else {
		*l = (*l)[first:]
	}
}

func (l *departureLog) estimateMemory() int64 {
	const departureSize = 32
	return int64(len(*l)) * departureSize
}

// UnitsDepartedSince returns for each SKU the units that this shard sold before the SKU's time, and that were shipped or
// canceled after that time.
func (s *persistentState) UnitsDepartedSince(skus []allocator.SKU, times []allocator.Millis) []allocator.Quantity {
	if len(times) == 0 {
		return nil
	}
	indexesByBucket := make(map[uint32][]int, len(times))
	for i := range times {
		if bucketNo, known := s.stock.find(skus[i]); known {
			indexesByBucket[bucketNo] = append(indexesByBucket[bucketNo], i)
		}
	}
	units := make([]allocator.Quantity, len(times))
	earliest, latest := slices.Min(times), slices.Max(times)
	for _, d := range s.departures {
		if d.leftAt <= earliest || d.soldAt >= latest {
			continue
		}
		for _, i := range indexesByBucket[d.bucket] {
			if d.soldAt < times[i] && times[i] < d.leftAt {
				units[i] += d.units
			}
		}
	}
	return units
}

func (v *View) writeShipments(w *container.SnapshotWriter) {
	w.Uint64Bool(v.shipsOrders)
	w.Uint64s(uint64(len(v.departures)))
	for _, d := range v.departures {
		w.Uint64s(uint64(d.bucket), uint64(d.units), uint64(d.soldAt), uint64(d.leftAt))
	}
}

func (r snapshotReader) readShipments(s *State) {
	s.shipsOrders = r.Uint64Bool()
	for n := r.U64AtMost(maxDepartures, "departures"); n > 0 && r.Err == nil; n-- {
		d := departure{bucket: r.readBucketNo(s), units: r.readQuantity(), soldAt: r.readTime("sale time"), leftAt: r.readTime("departure time")}
		r.Check(d.units > 0 && d.soldAt < d.leftAt, "bad departure")
		s.departures = append(s.departures, d)
	}
	r.Check(s.shipsOrders || len(s.departures) > 0, "no shipments")
}
