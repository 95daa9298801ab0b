package console

import (
	"time"

	"stockade/router/api"
)

// A pace is measured back in time until so many seconds and units are together, or five minutes: chance then moves it by less than a tenth.
// With fewer than leastUnits or leastSeconds it would be off by more than a third too often, and there is none.
const (
	enoughSeconds, enoughUnits = 10, 150
	leastSeconds, leastUnits   = 4, 20

	// farAway is from when on it makes no sense to say when something is sold out.
	farAway = 24 * time.Hour
)

// untilSoldOut guesses when the last unit goes. It counts what buyers hold and have bought, and leaves out the seconds in which units came in, left or
// were corrected: those are no sales. Of a SKU that nobody asks for any more there is no guess.
func untilSoldOut(seconds []api.Second) (time.Duration, bool) {
	var later, last *api.Second
	var units, span, quiet, moved int64 // quiet is the time before the first of the units, as before an opening
	for i := len(seconds) - 1; i >= 0 && (units < enoughUnits || span < enoughSeconds); i-- {
		s := &seconds[i]
		if s.Stock == nil {
			continue
		}
		if later == nil {
			last = s
		} else if s.Stock.OnHand == later.Stock.OnHand && s.Stock.Available > 0 {
			quiet += later.At - s.At
			if taken := later.Stock.Reserved + later.Stock.Committed - s.Stock.Reserved - s.Stock.Committed; taken != 0 {
				units, span, quiet, moved = units+taken, span+quiet, 0, max(moved, later.At)
			}
		}
		later = s
	}
	if units < leastUnits || span < leastSeconds || last.Stock.Available == 0 {
		return 0, false
	}
	const pause = 10 // so many units should have gone since the last one did
	if idle := seconds[len(seconds)-1].At - moved; idle > overlap && idle*units > pause*span {
		return 0, false
	}
	left := float64(last.Stock.Available) * float64(span) / float64(units)
	return time.Duration(left * float64(time.Second)), left < farAway.Seconds()
}

// goneAt is untilSoldOut as a time; 0: nobody can say.
func goneAt(seconds []api.Second, now api.Time) api.Time {
	if left, ok := untilSoldOut(seconds); ok {
		return now + api.Time(left.Milliseconds())
	}
	return 0
}
