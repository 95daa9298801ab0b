package backup

import "testing"

func TestSplitDuringBackupNeedsTheNewLeaders(t *testing.T) {
	for name, row := range map[string]struct {
		shard0  frozenShard
		isValid bool
	}{
		"no split":                     {frozenShard{}, true},
		"the shard stays inactive":     {frozenShard{wasSplit: true, splitTo: 2}, true},
		"the shard has been activated": {frozenShard{wasSplit: true}, false},
	} {
		cut := frozenCut{&row.shard0, {}, {requiresInactive: true}}
		if err := cut.checkStillInactive(); (err == nil) != row.isValid {
			t.Errorf("%s: checkStillInactive returned %v, want a valid cut: %t", name, err, row.isValid)
		}
	}
}
