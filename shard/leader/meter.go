package leader

import (
	"math"

	"stockade/allocator"
)

// meterTimeConstantMillis is the time constant of a rateMeter. A request of this age has 37% of its original
// weight.
const meterTimeConstantMillis = 1000

// minAveragingPeriodMillis is the shortest period over which a rateMeter averages, so that the first request does not
// look like a flood.
const minAveragingPeriodMillis = 100

// rateMeter estimates demand in units per second, as an exponentially weighted moving average. The zero value is
// ready to use. The caller passes in the time, from any monotonic clock.
type rateMeter struct {
	weightedRate float64 // units per second, as of lastAddAt
	firstAddAt   allocator.Millis
	lastAddAt    allocator.Millis
	started      bool
}

// add counts units that were requested at the time now.
func (m *rateMeter) add(units allocator.Quantity, now allocator.Millis) {
	if !m.started {
		m.started = true
		m.firstAddAt = now
		m.lastAddAt = now
	}
	if now > m.lastAddAt {
		m.weightedRate *= m.decay(now)
		m.lastAddAt = now
	}
	m.weightedRate += float64(units) * 1000 / meterTimeConstantMillis
}

// addSince counts units that were requested at unknown times between since and now. It spreads them evenly over a long
// interval, so that the estimate does not depend on how often the meter is updated.
func (m *rateMeter) addSince(units allocator.Quantity, since, now allocator.Millis) {
	interval := now - since
	if interval <= 2*meterTimeConstantMillis {
		m.add(units, now)
		return
	}
	m.add(0, since)
	m.add(0, now)
	m.weightedRate += float64(units) * 1000 / float64(interval) * (1 - math.Exp(-float64(interval)/meterTimeConstantMillis))
}

// rate returns the estimated demand at the time now, in units per second.
func (m *rateMeter) rate(now allocator.Millis) float64 {
	if !m.started {
		return 0
	}
	// A new meter has less history than the average assumes, so its value is scaled up.
	age := max(float64(now-m.firstAddAt), minAveragingPeriodMillis)
	return m.weightedRate * m.decay(now) / (1 - math.Exp(-age/meterTimeConstantMillis))
}

// decay returns the factor by which weightedRate has decayed between the last add and now.
func (m *rateMeter) decay(now allocator.Millis) float64 {
	return math.Exp(-max(float64(now-m.lastAddAt), 0) / meterTimeConstantMillis)
}
