package console

import (
	"math"
	"math/rand/v2"
	"testing"

	"stockade/router/api"
)

// simulateSale sells a SKU to randomly arriving buyers until it is sold out. The sale includes a restock and a
// later stock correction, whose second it returns.
func simulateSale(r *rand.Rand) (seconds []api.Second, correctionAt int) {
	rate := 0.2 * math.Pow(500, r.Float64()) // Up to 100 units per second.
	units := int64(rate * (300 + 900*r.Float64()))
	s := api.Sums{OnHand: 3 * units, Available: 3 * units}
	delivery, correction := 30+r.IntN(100), 140+r.IntN(100)
	for at, next := 0, 0.0; s.Available > 0; at++ {
		for ; next < float64(at) && s.Available > 0; next += r.ExpFloat64() / rate {
			s.Available--
			s.Reserved++
		}
		change := map[int]int64{delivery: units, correction: -3 * units}[at]
		s.OnHand += change
		s.Available += change
		seconds = append(seconds, api.Second{At: int64(at), Stock: new(s)})
	}
	return seconds, correction
}

// TestForecast simulates 300 sales. From the stock correction until the last ten units, 90% of the forecasts must
// be within a third of the true time.
func TestForecast(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var accurate, all, accurateAtCorrection int
	for range 300 {
		seconds, correctionAt := simulateSale(r)
		for now := correctionAt; now < len(seconds) && seconds[now].Stock.Available > 10; now += 10 {
			left, ok := forecastTimeToSellOut(seconds[max(0, now-299) : now+1])
			truth := float64(len(seconds) - 1 - now)
			all++
			if ok && math.Abs(left.Seconds()-truth) <= truth/3 {
				accurate++
				if now == correctionAt {
					accurateAtCorrection++
				}
			}
		}
	}
	t.Logf("%d of %d forecasts are accurate, and %d of 300 in the second of a correction", accurate, all, accurateAtCorrection)
	if 10*accurate < 9*all || accurateAtCorrection < 270 {
		t.Error("too few forecasts are accurate, want at least 90% of each group")
	}
}

func TestDrawEndsWithItsSale(t *testing.T) {
	sku := api.SKU{Policy: api.Policy{SaleStartsAt: 1000, SaleEndsAt: 31_000, DrawSeconds: 60}}
	if got, want := drawEnd(&sku), sku.SaleEndsAt.Time(); !got.Equal(want) {
		t.Errorf("the draw ends at %v, want %v", got, want)
	}
}
