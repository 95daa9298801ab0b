package raftfsm

import "testing"

// TestTermsDivergesAt compares a log with the terms 1, 3 and 6 to other logs, some of which are only partially
// known.
func TestTermsDivergesAt(t *testing.T) {
	var ours LogTerms
	for index := uint64(1); index <= 30; index++ {
		// The first entry of a term is Raft's no-op, which the state machine never sees.
		if index%10 != 1 {
			ours = ours.add(index, []uint64{1, 3, 6}[(index-1)/10])
		}
	}
	for name, tt := range map[string]struct {
		other LogTerms
		want  uint64
	}{
		"the same":                         {ours, 0},
		"older":                            {LogTerms{{1, 2, 7}}, 0},
		"newer":                            {LogTerms{{6, 25, 40}, {7, 42, 50}}, 0},
		"nothing in common":                {LogTerms{{7, 42, 50}}, 0},
		"nothing known":                    {nil, 0},
		"another end":                      {LogTerms{{1, 2, 10}, {3, 12, 20}, {5, 22, 40}}, 30},
		"another end, and older":           {LogTerms{{1, 2, 10}, {4, 12, 15}}, 15},
		"another one where ours is Raft's": {LogTerms{{1, 2, 10}, {4, 12, 21}}, 20},
	} {
		if got := ours.DivergesAt(tt.other); got != tt.want {
			t.Errorf("%s: DivergesAt returned %d, want %d", name, got, tt.want)
		}
	}
}
