package backup

import (
	"testing"

	"stockade/raftfsm"
)

// What to do follows from what the shards have.
func TestChooseRestorePlan(t *testing.T) {
	empty, full := raftfsm.RestoreState{Empty: true}, raftfsm.RestoreState{}
	closed, loaded := raftfsm.RestoreState{Empty: true, Number: 1}, raftfsm.RestoreState{Number: 1, Loaded: true}
	for name, tt := range map[string]struct {
		states []raftfsm.RestoreState
		want   restorePlan
	}{
		"a new cluster":                {[]raftfsm.RestoreState{empty, empty}, planLoad},
		"it failed while it closed":    {[]raftfsm.RestoreState{closed, empty}, planLoad},
		"it failed while it loaded":    {[]raftfsm.RestoreState{loaded, closed}, planLoad},
		"it failed before it opened":   {[]raftfsm.RestoreState{loaded, loaded}, planLoad},
		"it failed while it opened":    {[]raftfsm.RestoreState{full, loaded}, planFinishOpening},
		"it opened one that is empty":  {[]raftfsm.RestoreState{empty, loaded}, planLoad},
		"somebody sells":               {[]raftfsm.RestoreState{full, empty}, planReject},
		"somebody sold while it began": {[]raftfsm.RestoreState{closed, full}, planReject},
	} {
		if got := chooseRestorePlan(tt.states); got != tt.want {
			t.Errorf("%s: %d, want %d", name, got, tt.want)
		}
	}
}
