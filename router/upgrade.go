package router

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// maxPostponementDays limits how far ahead one request can postpone an upgrade, which catches a mistyped year.
const maxPostponementDays = 90

// PostponeUpgrade keeps the cluster from finalizing an upgrade automatically before the given time. It replaces any
// earlier postponement, and returns the resulting deadline.
func (r *clusterOps) PostponeUpgrade(ctx context.Context, until api.Time, key string) (deadline api.UpgradeDeadline, err error) {
	statuses, current := r.fetchStatuses(ctx), r.members.Cluster().Format
	now := r.logTime()
	if !until.Time().After(now) {
		return deadline, invalidField(api.FieldAt("/way_back_until", fmt.Sprintf("is in the past: the server time is %s", api.TimeOf(now))))
	}
	if until.Time().After(now.AddDate(0, 0, maxPostponementDays)) {
		detail := fmt.Sprintf("must be within the next %d days: the server time is %s", maxPostponementDays, api.TimeOf(now))
		return deadline, invalidField(api.FieldAt("/way_back_until", detail))
	}
	if !slices.ContainsFunc(statuses, func(m shardrpc.MemberStatus) bool { return m.Status.NewestFormat > current }) {
		return deadline, clusterconfig.Reject("cannot postpone the upgrade: no upgrade is waiting to be finalized, "+
			"because the cluster uses format %d, the newest that its nodes support", current)
	}
	if err := r.checkNoOlderNode(statuses, format.UpgradePostponements, "postpone the upgrade"); err != nil {
		return deadline, err
	}
	err = r.ChangeCluster(ctx, clusterconfig.Change{
		Op:             clusterconfig.PostponeUpgrade,
		Postponement:   clusterconfig.Postponement{From: current, Until: allocator.Millis(until)},
		IdempotencyKey: key,
	})
	deadline.WayBackUntil = max(until, api.TimeOf(rollbackWindowEnd(statuses, now)))
	return deadline, err
}

// upgradeDeadline returns when the cluster will switch automatically to a newer format that all nodes support. It returns
// zero if no switch is scheduled.
func upgradeDeadline(config *clusterconfig.Cluster, statuses []shardrpc.MemberStatus, now time.Time) api.Time {
	windowEnd := api.TimeOf(rollbackWindowEnd(statuses, now))
	if windowEnd == 0 {
		return 0
	}
	return max(windowEnd, api.Time(config.UpgradePostponedUntil))
}

// rollbackWindowEnd returns the end of the rollback window without any postponement, rounded to the minute. It returns
// the zero time if the window has not started.
func rollbackWindowEnd(statuses []shardrpc.MemberStatus, now time.Time) (until time.Time) {
	for i := range statuses {
		left := time.Duration(statuses[i].Status.RollbackWindowLeft) * time.Millisecond
		if at := now.Add(left); statuses[i].Err == nil && left > 0 && (until.IsZero() || at.Before(until)) {
			until = at
		}
	}
	return until.Round(time.Minute)
}

// checkNoOlderNode rejects an action while a node runs a release that would ignore the feature. Unlike requireFormat, it
// does not need the upgrade to be finalized. A node that is down does not count, because the operator may need the action
// before that node returns.
func (r *clusterOps) checkNoOlderNode(statuses []shardrpc.MemberStatus, feature format.Version, action string) error {
	if r.members.Cluster().Format >= feature {
		return nil
	}
	var older []string
	for i := range statuses {
		if m := &statuses[i]; m.Err == nil && m.Status.NewestFormat < feature {
			older = append(older, string(m.Node))
		}
	}
	if older == nil {
		return nil
	}
	return clusterconfig.Reject("cannot %s while nodes run an older release: upgrade %s first", action, strings.Join(older, ", "))
}
