package shard

import (
	"context"
	"fmt"
	"slices"
	"time"

	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/placement"
	"stockade/shard/raftgroup"
	"stockade/shard/shardrpc"
)

const (
	// placementInterval is how often a leader looks whether its group is as the cluster wants it.
	placementInterval = time.Second
	// leaderTransferDelay is how long another replica should lead before it gets the leadership: longer than
	// a restarted node needs to have what it missed. An attempt pauses the sale, so each one that fails
	// doubles the patience with that replica, up to maxTransferDelayDoublings times.
	leaderTransferDelay       = 5 * time.Second
	maxTransferDelayDoublings = 4
)

// A placer brings a shard's group to the hosts that the cluster wants for it, during one term in which
// this replica leads. Each look compares what is there with what is wanted and makes the next change, so
// whoever leads next goes on.
type placer struct {
	replica             *replica
	group               *raftgroup.Group
	self                string // this replica's server
	term                uint64
	transferWantedSince time.Time      // since when another replica should lead, or the last attempt; zero: this one should
	failedTransfers     map[string]int // attempts to hand over, by server
}

func newPlacer(r *replica, term uint64) *placer {
	return &placer{replica: r, group: r.group, self: string(r.env.group.Self), term: term, failedTransfers: make(map[string]int)}
}

// run looks until the term ends.
func (p *placer) run(ctx context.Context) {
	tick := time.NewTicker(placementInterval)
	defer tick.Stop()
	for {
		for ctx.Err() == nil && p.applyNextChange(ctx) { // one change follows the other
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// applyNextChange makes the next change of the group, and reports whether it has made one.
func (p *placer) applyNextChange(ctx context.Context) bool {
	want := p.wantedServers(p.replica.env.cluster())
	have, index := p.group.Servers()
	for i, s := range have {
		have[i].CaughtUp = !s.Voter && slices.Contains(want, s.Name) && p.isReadyToVote(ctx, s.Name)
	}
	action, server := placement.Next(have, want, p.self)
	switch action {
	case placement.HandOver:
		p.maybeTransferLeadership(ctx, server)
		return false
	case placement.Wait:
		if server == "" && want[0] != p.self {
			p.maybeTransferLeadership(ctx, want[0])
		} else {
			p.transferWantedSince = time.Time{}
		}
		return false
	}
	description := actionDescriptions[action]
	if err := p.group.Change(ctx, action, server, index); err != nil {
		p.replica.log.Info("cannot change Raft group membership yet", "change", description, "replica", server, "error", err)
		return false
	}
	p.replica.log.Info(description, "replica", server)
	return true
}

// actionDescriptions are the changes of a group, in words.
var actionDescriptions = map[placement.Action]string{
	placement.Learn:   "adding replica as a non-voter",
	placement.Promote: "promoting replica to voter",
	placement.Remove:  "removing replica",
}

// wantedServers names the replicas that the shard shall have, those first that should rather lead.
func (p *placer) wantedServers(c *clusterconfig.Cluster) []string {
	servers := c.Servers(p.replica.shard)
	penalty := func(server string) int {
		node := clusterconfig.NodeOf(server)
		switch m, _ := c.Member(node); {
		case !p.group.KeepsUp(server):
			return 3
		case m.State != clusterconfig.Serving:
			return 2
		case p.replica.env.reachability.isPartitioned(node):
			return 1
		}
		return 0
	}
	slices.SortStableFunc(servers, func(a, b string) int { return penalty(a) - penalty(b) })
	return servers
}

// isReadyToVote reports whether a replica keeps up and would vote: one that is being rebuilt does not.
func (p *placer) isReadyToVote(ctx context.Context, server string) bool {
	if !p.group.KeepsUp(server) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	for _, status := range p.replica.env.fetchStatuses(ctx, []shardrpc.NodeID{clusterconfig.NodeOf(server)}) {
		for _, s := range status.Shards {
			if s.Shard == p.replica.shard {
				return !s.Rebuilding
			}
		}
	}
	return false
}

// maybeTransferLeadership lets another replica lead, when it should have for a while. Nothing is under way then, so
// that no outcome becomes unknown.
func (p *placer) maybeTransferLeadership(ctx context.Context, to string) {
	if p.transferWantedSince.IsZero() {
		p.transferWantedSince = time.Now()
	}
	if time.Since(p.transferWantedSince) < leaderTransferDelay<<min(p.failedTransfers[to], maxTransferDelayDoublings) || !p.isReadyToVote(ctx, to) {
		return
	}
	p.transferWantedSince = time.Now()
	p.replica.log.Info("transferring leadership", "replica", to)
	p.replica.proposer.Stop(shardrpc.ReasonNotReady)
	err := p.group.Barrier(ctx)
	if err == nil {
		err = p.group.HandOver(ctx, to)
	}
	if err == nil || ctx.Err() != nil {
		return
	}
	p.failedTransfers[to]++
	if restartErr := p.replica.proposer.Start(p.term); restartErr != nil {
		err = fmt.Errorf("%w; %w", err, restartErr)
	}
	p.replica.log.Info("leadership transfer failed", "replica", to, "error", err)
}
