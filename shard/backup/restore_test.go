package backup

import (
	"testing"

	"stockade/raftfsm"
)

// TestChooseRestorePlan checks the plan for each combination of shard states.
func TestChooseRestorePlan(t *testing.T) {
	empty, full := raftfsm.RestoreState{ShardEmpty: true}, raftfsm.RestoreState{}
	closed, loaded := raftfsm.RestoreState{ShardEmpty: true, BackupID: 1}, raftfsm.RestoreState{BackupID: 1, SnapshotLoaded: true}
	for name, tt := range map[string]struct {
		states []raftfsm.RestoreState
		want   restorePlan
	}{
		"a new cluster":                       {[]raftfsm.RestoreState{empty, empty}, planLoad},
		"failed while closing":                {[]raftfsm.RestoreState{closed, empty}, planLoad},
		"failed while loading":                {[]raftfsm.RestoreState{loaded, closed}, planLoad},
		"failed before opening":               {[]raftfsm.RestoreState{loaded, loaded}, planLoad},
		"failed while opening":                {[]raftfsm.RestoreState{full, loaded}, planFinishOpening},
		"failed after opening an empty shard": {[]raftfsm.RestoreState{empty, loaded}, planLoad},
		"a shard has data":                    {[]raftfsm.RestoreState{full, empty}, planReject},
		"a shard got data during the closing": {[]raftfsm.RestoreState{closed, full}, planReject},
	} {
		if got := chooseRestorePlan(tt.states); got != tt.want {
			t.Errorf("%s: chooseRestorePlan = %d, want %d", name, got, tt.want)
		}
	}
}
