package router

import (
	"fmt"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
)

// This file has what a pause records about itself: its job, and since when its SKU has sold nothing.

// pauseCommand returns the command that pauses a SKU. It has neither a key nor a precondition, so that nothing can keep it from
// stopping a sale. job names the bulk job or the stop that pauses the SKU, and is empty for a single pause.
func (r *core) pauseCommand(sku allocator.SKU, job string) *allocator.SetPaused {
	cmd := &allocator.SetPaused{SKU: sku, Paused: true}
	if !r.recordsPauses() {
		return cmd
	}
	cmd.StoppedSince = allocator.Millis(r.SalesStoppedSince())
	if job != "" {
		cmd.Job = r.jobFingerprint(job)
	}
	return cmd
}

// recordsPauses reports whether a pause can have a job without a precondition, and whether the ledgers store its times.
func (r *core) recordsPauses() bool { return r.members.Cluster().Format >= format.RecordedPauses }

// pauseID returns the value of api.SKU.PauseID.
func pauseID(anchor *allocator.BucketReport) string {
	if !anchor.Policy.Paused || anchor.LastPauseOrResume.Job == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", anchor.LastPauseOrResume.Job)
}

// pausedSince returns the time since which a paused SKU has sold nothing. It returns zero if the SKU is not paused.
func (r *core) pausedSince(anchor *allocator.BucketReport) api.Time {
	if anchor.Policy.Paused && anchor.LastPauseOrResume.ClosedSince == 0 {
		return r.startOfUntimedPause(anchor)
	}
	return api.Time(anchor.LastPauseOrResume.ClosedSince)
}

// assumedPauseLength is how long a pause from before format 13 is assumed to have lasted if its start is unknown.
const assumedPauseLength = 24 * time.Hour

// startOfUntimedPause is pausedSince for a pause from before format 13, which has stored no times. The SKU's update time is its
// start, unless the SKU was edited since, or the pause may have continued a stop of all sales.
func (r *core) startOfUntimedPause(anchor *allocator.BucketReport) api.Time {
	updatedAt := api.Time(anchor.Updated)
	isLastUpdate := anchor.LastPauseOrResume.Version == anchor.Policy.PublicVersion()
	if isLastUpdate && updatedAt > api.TimeOf(r.members.Cluster().Sales.Since) {
		return updatedAt
	}
	return min(updatedAt, api.TimeOf(r.logTime().Add(-assumedPauseLength)))
}
