package raftfsm

import (
	"slices"
	"time"
)

// MaxClockDisagreement is how far wall clocks may differ and still agree. It is far more than the error of synchronized
// clocks, because each reading also has an unknown network delay.
const MaxClockDisagreement = 5 * time.Second

// AgreedWallTime returns the time on which the wall clocks of a majority of the nodes agree. The argument walls has the
// simultaneous readings of the nodes that responded. Every clock of that majority has reached the result, so a minority
// of wrong clocks cannot move it into the future. It returns false if no majority agrees.
func AgreedWallTime(walls []time.Time, nodes int) (agreed time.Time, ok bool) {
	plausible := slices.DeleteFunc(slices.Clone(walls), func(t time.Time) bool { return !IsPlausibleWallTime(t) })
	slices.SortFunc(plausible, time.Time.Compare)
	majority := nodes/2 + 1
	for first := len(plausible) - majority; first >= 0; first-- {
		if plausible[first+majority-1].Sub(plausible[first]) <= MaxClockDisagreement {
			return plausible[first], true
		}
	}
	return agreed, false
}
