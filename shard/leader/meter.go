package leader

import (
	"math"

	"stockade/allocator"
)

// meterTimeConstantMillis is the time constant of a meter, in milliseconds: what was asked
// for that long ago counts 37 %.
const meterTimeConstantMillis = 1000

// minMeterAgeMillis is the least time, in milliseconds, over which a meter averages, so
// that the first request is not taken for a flood.
const minMeterAgeMillis = 100

// rateMeter estimates how many units a second are asked for, as an average with
// weights that fall off exponentially with age. The zero meter has seen nothing.
// Moments are the caller's, of any clock that does not run backwards.
type rateMeter struct {
	weightedRate float64          // units per second at the moment last
	firstAddAt   allocator.Millis // of the first add
	lastAddAt    allocator.Millis // of the last add
	started      bool
}

// add counts units that were asked for at a moment.
func (m *rateMeter) add(units allocator.Quantity, now allocator.Millis) {
	if !m.started {
		m.started, m.firstAddAt, m.lastAddAt = true, now, now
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

// rate is the estimate at a moment, in units per second.
func (m *rateMeter) rate(now allocator.Millis) float64 {
	if !m.started {
		return 0
	}
	// A young meter has not yet seen what it would remember: scale it up.
	age := max(float64(now-m.firstAddAt), minMeterAgeMillis)
	return m.weightedRate * m.decay(now) / (1 - math.Exp(-age/meterTimeConstantMillis))
}

// decay is the part of the level that is left at a moment.
func (m *rateMeter) decay(now allocator.Millis) float64 {
	return math.Exp(-max(float64(now-m.lastAddAt), 0) / meterTimeConstantMillis)
}
