// Package walltime decides which readings of the nodes' wall clocks can be trusted.
package walltime

import (
	"slices"
	"time"
)

// Wall clocks outside this range of years are ignored. A machine without a clock battery starts in 1970, and a jump
// to a wrong future time would be permanent, because log time never goes back.
const (
	minPlausibleYear     = 2000
	firstImplausibleYear = 2200
)

// IsPlausible reports whether a wall clock seems to have been set, because its year is in the accepted
// range.
func IsPlausible(wall time.Time) bool {
	year := wall.UTC().Year()
	return year >= minPlausibleYear && year < firstImplausibleYear
}

// MaxDisagreement is how far wall clocks may differ and still agree. It is far more than the error of synchronized
// clocks, because each reading also has an unknown network delay.
const MaxDisagreement = 5 * time.Second

// Agreed returns the time on which the wall clocks of a majority of the nodes agree. The argument walls has the
// simultaneous readings of the nodes that responded. Every clock of that majority has reached the result, so a minority
// of wrong clocks cannot move it into the future. It returns false if no majority agrees.
func Agreed(walls []time.Time, nodes int) (agreed time.Time, ok bool) {
	plausible := slices.DeleteFunc(slices.Clone(walls), func(t time.Time) bool { return !IsPlausible(t) })
	slices.SortFunc(plausible, time.Time.Compare)
	majority := nodes/2 + 1
	for first := len(plausible) - majority; first >= 0; first-- {
		if plausible[first+majority-1].Sub(plausible[first]) <= MaxDisagreement {
			return plausible[first], true
		}
	}
	return agreed, false
}
