package reentry

import (
	"net/http"
	"testing"
	"time"

	"stockade/cmd/stockade/reentry/missing"
	"stockade/raftfsm"
	"stockade/router/api"
)

func TestOnlyCompleteRunLetsSalesResume(t *testing.T) {
	gap := []missing.Listed{{Kind: missing.KindGap}}
	count := []missing.Listed{{Kind: missing.KindCount, SKUs: []string{"tee"}}}
	for name, c := range map[string]struct {
		changes           missing.Changes
		isInterrupted     bool
		before, wantAfter bool // Whether sales may resume.
	}{
		"later changes":                    {changes: missing.Changes{ReachesPastBackup: true}, wantAfter: true},
		"a paused SKU":                     {changes: missing.Changes{ReachesPastBackup: true, Listed: count}, wantAfter: true},
		"an empty source":                  {},
		"a gap":                            {changes: missing.Changes{ReachesPastBackup: true, Listed: gap}},
		"an empty source after a good run": {before: true, wantAfter: true},
		"a gap after a good run":           {changes: missing.Changes{Listed: gap}, before: true},
		"an interruption after a good run": {changes: missing.Changes{ReachesPastBackup: true, Listed: count}, isInterrupted: true, before: true},
	} {
		t.Run(name, func(t *testing.T) {
			c.changes.Backup = raftfsm.BackupHeader{BackupID: 1, TakenAt: time.Now(), Shards: make([]raftfsm.ShardBackupInfo, 1)}
			cluster := newFakeCluster(&c.changes.Backup, map[string]int64{"tee": 1})
			cluster.status.SalesStopped.AwaitsReentry = !c.before
			if c.isInterrupted {
				cluster.respondFirst(stockRoute.path, &api.Problem{Status: http.StatusForbidden, Kind: api.KindInvalid})
			}
			plan, err := NewPlan(t.Context(), cluster, &c.changes, time.Now(), new(Progress))
			if err != nil {
				t.Fatal(err)
			}
			report, _, err := plan.Apply(t.Context(), nil)
			if (err != nil) != c.isInterrupted || err == nil && report.MayResume != c.wantAfter {
				t.Errorf("Apply returned %+v and %v, want MayResume to be %t", report, err, c.wantAfter)
			}
			if mayResume := !cluster.status.SalesStopped.AwaitsReentry; mayResume != c.wantAfter {
				t.Errorf("the cluster lets sales resume: %t, want %t", mayResume, c.wantAfter)
			}
		})
	}
}

// TestListDoesNotCloseGap omits the event files from a second run, which therefore finds no gap.
func TestListDoesNotCloseGap(t *testing.T) {
	backup := raftfsm.BackupHeader{BackupID: 1, TakenAt: time.Now(), Shards: make([]raftfsm.ShardBackupInfo, 1)}
	cluster := newFakeCluster(&backup, map[string]int64{"tee": 1})
	cluster.status.SalesStopped.AwaitsReentry = true
	list := missing.Changes{ReachesPastBackup: true}
	files := missing.Changes{ReachesPastBackup: true, CanShowGap: true}
	filesWithGap := files
	filesWithGap.Listed = []missing.Listed{{Kind: missing.KindGap}}
	for _, run := range []struct {
		name          string
		changes       missing.Changes
		wantMayResume bool
	}{
		{"files with a gap", filesWithGap, false},
		{"only a list", list, false},
		{"all files", files, true},
		{"a further list", list, true},
	} {
		run.changes.Backup = backup
		plan, err := NewPlan(t.Context(), cluster, &run.changes, time.Now(), new(Progress))
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := plan.Apply(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		if mayResume := !cluster.status.SalesStopped.AwaitsReentry; mayResume != run.wantMayResume {
			t.Errorf("after %s, the cluster lets sales resume: %t, want %t", run.name, mayResume, run.wantMayResume)
		}
	}
}
