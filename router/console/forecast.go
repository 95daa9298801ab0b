package console

import (
	"slices"
	"time"

	"stockade/router/api"
)

const (
	// The sales rate is measured backwards in time until it covers both targets, or all samples. Random variation then
	// changes it by less than a tenth.
	salesRateWindowSeconds = 10
	salesRateWindowUnits   = 150

	// Below either minimum there is no forecast, because it would too often be wrong by more than a third.
	forecastMinSeconds = 4
	forecastMinUnits   = 20

	// maxForecastHorizon is the time until selling out beyond which there is no forecast.
	maxForecastHorizon = 24 * time.Hour
)

// forecastTimeToSellOut estimates the time until a SKU sells out, from the growth of its reserved and committed
// units. It ignores the seconds in which the stock on hand changed, because restocks, shipments and corrections are
// not sales.
//
// It returns false if there are too few sales, if the sales have stopped, or if the SKU is sold out.
func forecastTimeToSellOut(seconds []api.Second) (time.Duration, bool) {
	var later, last *api.Second
	var units, span, lastSaleAt int64
	// quiet counts seconds without sales. They are added to span only if an earlier sale is found, so the time before
	// the sale opened does not lower the rate.
	var quiet int64
	for i := len(seconds) - 1; i >= 0 && (units < salesRateWindowUnits || span < salesRateWindowSeconds); i-- {
		s := &seconds[i]
		if s.Stock == nil {
			continue
		}
		if later == nil {
			last = s
		} else if s.Stock.OnHand == later.Stock.OnHand && s.Stock.Available > 0 {
			quiet += later.At - s.At
			taken := later.Stock.Reserved + later.Stock.Committed - s.Stock.Reserved - s.Stock.Committed
			if taken != 0 {
				units += taken
				span += quiet
				quiet = 0
				lastSaleAt = max(lastSaleAt, later.At)
			}
		}
		later = s
	}
	if units < forecastMinUnits || span < forecastMinSeconds || last.Stock.Available == 0 {
		return 0, false
	}
	// The sales have stopped if, at the measured rate, more than this many units should have sold since the last
	// sale.
	const maxMissedUnits = 10
	if idle := seconds[len(seconds)-1].At - lastSaleAt; idle > lateSampleToleranceSeconds && idle*units > maxMissedUnits*span {
		return 0, false
	}
	left := float64(last.Stock.Available) * float64(span) / float64(units)
	return time.Duration(left * float64(time.Second)), left < maxForecastHorizon.Seconds()
}

// forecastOfShownStock is forecastTimeToSellOut for the SKU or the limit group of an update. A group sells out with its
// slowest SKU, so each SKU that has units needs a forecast. The rate of the total includes sizes that are already gone.
func forecastOfShownStock(m *api.Moment) (left time.Duration, ok bool) {
	if m.Group == nil {
		return forecastTimeToSellOut(m.Seconds)
	}
	counted := countedSKUs(m.Group)
	for i := range counted {
		if counted[i].Available == 0 {
			continue
		}
		k := slices.IndexFunc(m.Busy, func(busy api.BusySKU) bool { return busy.SKU == counted[i].SKU })
		if k < 0 || m.Busy[k].GoneAt == 0 {
			return 0, false
		}
		left = max(left, m.Busy[k].GoneAt.Time().Sub(m.At.Time()))
	}
	return left, left > 0
}

// forecastSellOutTime returns the time at which a SKU is expected to sell out, or 0 if there is no forecast.
func forecastSellOutTime(seconds []api.Second, now api.Time) api.Time {
	if left, ok := forecastTimeToSellOut(seconds); ok {
		return now + api.Time(left.Milliseconds())
	}
	return 0
}

// isDrawing reports whether a SKU's draw was running when the SKU was read. A draw has no forecast, because its sales rate
// keeps doubling.
func isDrawing(sku *api.SKU) bool {
	return sku.DrawSeconds > 0 && sku.SaleStartsAt <= sku.AsOf && sku.AsOf.Time().Before(drawEnd(sku))
}

// drawEnd returns the time of the last turn in a SKU's draw, or the end of the sale if that is earlier.
func drawEnd(sku *api.SKU) time.Time {
	end := sku.SaleStartsAt + api.Time(1000*sku.DrawSeconds)
	if sku.SaleEndsAt != 0 {
		end = min(end, sku.SaleEndsAt)
	}
	return end.Time()
}
