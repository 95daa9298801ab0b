package reentry

import (
	"context"
	"net/http"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
)

// The cluster resumes sales only after a complete re-entry. The newest run decides, because further files can reveal a gap.
// A run whose sources end before the backup does proves nothing, and leaves the status unchanged. The cluster records a gap,
// because a later run with only a list would not find it again.

// markIncomplete keeps sales stopped during the run, and afterward if the run is interrupted or has a gap.
func (r *run) markIncomplete(ctx context.Context) error {
	changesStatus := r.HasGap() || r.ReachesPastBackup && !r.awaitsReentry
	if !changesStatus {
		return nil
	}
	r.awaitsReentry = true
	return r.setStatus(ctx, api.ReentryStatus{Complete: false, HasGap: r.HasGap()})
}

// markComplete lets sales resume if the sources have no gap. Unresolved lines do not matter, because their SKUs are paused.
func (r *run) markComplete(ctx context.Context) error {
	if !r.awaitsReentry || !r.ReachesPastBackup || r.HasGap() || r.hasEarlierGap() {
		return nil
	}
	r.awaitsReentry = false
	return r.setStatus(ctx, api.ReentryStatus{Complete: true})
}

// hasEarlierGap computes Report.HasEarlierGap.
func (r *run) hasEarlierGap() bool { return r.hadGap && !r.CanShowGap }

func (r *run) setStatus(ctx context.Context, status api.ReentryStatus) error {
	request := admin.Request{Method: http.MethodPut, Path: "/v1/cluster/reenter/status", Body: status}
	return retry(ctx, func() error { return sendOnce(ctx, r.cluster, request, nil) })
}
