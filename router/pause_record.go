package router

import (
	"stockade/allocator"
	"stockade/raftfsm/format"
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
