package console

import (
	"time"

	"stockade/router/api"
)

// A pace is measured back in time until so many seconds and units are together, or five minutes: chance then moves it by less than a tenth.
// With fewer than forecastMinUnits or forecastMinSeconds it would be off by more than a third too often, and there is none.
const (
	forecastTargetSeconds, forecastTargetUnits = 10, 150
	forecastMinSeconds, forecastMinUnits       = 4, 20

	// maxForecastHorizon is from when on it makes no sense to say when something is sold out.
	maxForecastHorizon = 24 * time.Hour
)

// forecastTimeToSellOut guesses when the last unit goes. It counts what buyers hold and have bought, and leaves out the seconds in which units came in, left or
// were corrected: those are no sales. Of a SKU that nobody asks for any more there is no guess.
func forecastTimeToSellOut(seconds []api.Second) (time.Duration, bool) {
	var later, last *api.Second
	var units, span, quiet, lastSaleAt int64 // quiet is the time before the first of the units, as before an opening
	for i := len(seconds) - 1; i >= 0 && (units < forecastTargetUnits || span < forecastTargetSeconds); i-- {
		s := &seconds[i]
		if s.Stock == nil {
			continue
		}
		if later == nil {
			last = s
		} else if s.Stock.OnHand == later.Stock.OnHand && s.Stock.Available > 0 {
			quiet += later.At - s.At
			if taken := later.Stock.Reserved + later.Stock.Committed - s.Stock.Reserved - s.Stock.Committed; taken != 0 {
				units, span, quiet, lastSaleAt = units+taken, span+quiet, 0, max(lastSaleAt, later.At)
			}
		}
		later = s
	}
	if units < forecastMinUnits || span < forecastMinSeconds || last.Stock.Available == 0 {
		return 0, false
	}
	const maxMissedUnits = 10 // so many units should have gone since the last one did
	if idle := seconds[len(seconds)-1].At - lastSaleAt; idle > resendSeconds && idle*units > maxMissedUnits*span {
		return 0, false
	}
	left := float64(last.Stock.Available) * float64(span) / float64(units)
	return time.Duration(left * float64(time.Second)), left < maxForecastHorizon.Seconds()
}

// forecastSellOutTime is forecastTimeToSellOut as a time; 0: nobody can say.
func forecastSellOutTime(seconds []api.Second, now api.Time) api.Time {
	if left, ok := forecastTimeToSellOut(seconds); ok {
		return now + api.Time(left.Milliseconds())
	}
	return 0
}
