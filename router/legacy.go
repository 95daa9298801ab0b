package router

import (
	"stockade/raftfsm/format"
	"stockade/shard/shardrpc"
)

// RequireFormat returns an *Unavailable if the cluster uses a format older than the given one. It lets a request that
// consists of many operations fail before the first of them.
func (r *Router) RequireFormat(since format.Version) error { return r.requireFormat(since) }

// requireFormat returns an *Unavailable if the cluster uses a format older than the given one. Shards cannot apply the
// commands of a newer format until the upgrade is finalized.
func (r *core) requireFormat(since format.Version) error {
	if r.members.Cluster().Format >= since {
		return nil
	}
	return &Unavailable{Reason: shardrpc.ReasonNotReady, RejectedByRouter: true}
}
