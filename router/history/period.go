package history

import (
	"cmp"
	"math"
	"slices"
	"time"
)

const (
	secondsPerMinute = 60
	secondsPerHour   = 60 * secondsPerMinute
	secondsPerDay    = 24 * secondsPerHour
	day              = 24 * time.Hour

	// endOfTime is the start of the last hour that a bucket name can express.
	endOfTime = math.MaxUint32 * secondsPerHour
)

// Period is a time range in Unix seconds. To is exclusive.
type Period struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

func (p Period) isEmpty() bool { return p.To <= p.From }

func (p Period) contains(at int64) bool { return p.From <= at && at < p.To }

func (p Period) intersect(other Period) Period {
	return Period{max(p.From, other.From), min(p.To, other.To)}
}

// whole returns the part of the period that consists of whole units, such as minutes or UTC days. It may be empty.
func (p Period) whole(unitSeconds int64) Period {
	return Period{roundDown(p.From+unitSeconds-1, unitSeconds), roundDown(p.To, unitSeconds)}
}

func roundDown(at, unitSeconds int64) int64 { return at - at%unitSeconds }

// unite sorts periods in place, and returns their union as disjoint periods.
func unite(periods []Period) (union []Period) {
	slices.SortFunc(periods, func(a, b Period) int { return cmp.Compare(a.From, b.From) })
	for _, p := range periods {
		switch last := len(union) - 1; {
		case p.isEmpty():
		case last >= 0 && p.From <= union[last].To:
			union[last].To = max(union[last].To, p.To)
		default:
			union = append(union, p)
		}
	}
	return union
}

// intersectAll returns the times that are in both lists of periods.
func intersectAll(some, others []Period) []Period {
	var common []Period
	for _, p := range some {
		for _, other := range others {
			common = append(common, p.intersect(other))
		}
	}
	return unite(common)
}

// clipBefore returns the parts of the periods from the time start on.
func clipBefore(periods []Period, start int64) (clipped []Period) {
	for _, p := range periods {
		p.From = max(p.From, start)
		if !p.isEmpty() {
			clipped = append(clipped, p)
		}
	}
	return clipped
}
