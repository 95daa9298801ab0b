package clusterconfig

import (
	"errors"
	"testing"
)

func TestResumeWaitsForReentry(t *testing.T) {
	var (
		stop     = Change{Op: StopOrResumeSales, StopSales: true}
		restore  = Change{Op: StopOrResumeSales, StopSales: true, Sales: SalesState{AwaitsReentry: true}}
		resume   = Change{Op: StopOrResumeSales}
		override = Change{Op: StopOrResumeSales, AllowsMissingOrders: true}
		complete = Change{Op: SetReentryState}
		gap      = Change{Op: SetReentryState, Sales: SalesState{AwaitsReentry: true}}
	)
	for name, c := range map[string]struct {
		changes []Change
		waits   bool
	}{
		"an ordinary stop":               {[]Change{stop}, false},
		"a restore":                      {[]Change{restore}, true},
		"a restore during a stop":        {[]Change{stop, restore}, true},
		"a stop after a restore":         {[]Change{restore, stop}, true},
		"a complete re-entry":            {[]Change{restore, complete}, false},
		"a later gap":                    {[]Change{restore, complete, gap}, true},
		"a stop long after the override": {[]Change{restore, override, stop}, false},
	} {
		_, err := applyAll(t, sampleCluster(), c.changes...).ApplyChange(resume)
		if rejection, _ := errors.AsType[*RejectedError](err); c.waits != (err != nil) || err != nil && !rejection.AwaitsReentry {
			t.Errorf("after %s, resuming returned %v, want a wait for the re-entry: %t", name, err, c.waits)
		}
	}
	if _, err := sampleCluster().ApplyChange(gap); err == nil {
		t.Error("a cluster that sells accepted the mark of a gap, want an error")
	}
}

func TestGapStaysOnRecord(t *testing.T) {
	var (
		stop       = Change{Op: StopOrResumeSales, StopSales: true}
		gap        = Change{Op: SetReentryState, Sales: SalesState{AwaitsReentry: true, HasReentryGap: true}}
		incomplete = Change{Op: SetReentryState, Sales: SalesState{AwaitsReentry: true}}
	)
	for name, c := range map[string]struct {
		last    Change
		wantGap bool
	}{
		"another stop":        {stop, true},
		"an incomplete run":   {incomplete, true},
		"a complete re-entry": {Change{Op: SetReentryState}, false},
		"the override":        {Change{Op: StopOrResumeSales, AllowsMissingOrders: true}, false},
	} {
		if got := applyAll(t, sampleCluster(), stop, incomplete, gap, c.last).Sales.HasReentryGap; got != c.wantGap {
			t.Errorf("after %s, HasReentryGap is %t, want %t", name, got, c.wantGap)
		}
	}
}
