package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
)

// A node that has lost data files stops its replicas, and keeps their states in memory. If a shard has no leader and such a
// replica exists, a backup takes the most up-to-date copy that any node has in memory, by the rule of a Raft election.
//
// A stopped replica has applied its whole log, and acknowledges nothing more. If every quorum contains one, the chosen copy
// therefore has all acknowledged writes. It also fits the states of the other shards, because a shard learns only of
// transfers that are committed. Otherwise, the backup fails, or is marked with raftfsm.BackupHeader.MayBeIncomplete if
// the caller accepts that.

// copyTimeout limits how long the coordinator waits for the nodes to freeze their copies of a shard.
const copyTimeout = 5 * time.Second

var errInconsistentCopies = errors.New("cannot capture a consistent state, because the shards that remain in memory are from different " +
	"points in time: make every node that still runs reachable and try again, or else restore the latest backup")

// incompleteCopiesError returns the error for a backup that may lack the writes since a time.
func incompleteCopiesError(since time.Time) error {
	return &AdvisedError{
		Cause: fmt.Errorf("the backup may lack writes since %s, because a shard has no leader and too few nodes have its data in memory",
			since.UTC().Format("2006-01-02T15:04:05.000Z")),
		Advice: "start the nodes whose disks are intact, or save the remaining data with: stockade backup FILE --allow-incomplete",
	}
}

// Copy is the state that a replica has in memory, regardless of whether its shard has a leader.
type Copy struct {
	CopyInfo
	FSM         *raftfsm.FSM
	ViewContext func(context.Context) (ctx context.Context, release func()) // See Replica.ViewContext.
}

// CopyInfo describes how up to date a Copy is.
type CopyInfo struct {
	Term      uint64            `json:"Term"` // Term and Index identify the last log entry that the copy includes.
	Index     uint64            `json:"Index"`
	Voters    []shardrpc.NodeID `json:"Voters"`
	IsStopped bool              `json:"Stopped"` // The replica's node has lost data files.
	// HasAllAcknowledged is true if the replica is stopped, and the copy includes every entry that it has acknowledged.
	HasAllAcknowledged bool `json:"HasAllAcknowledged"`
}

// frozenCopy is a Copy that a node has frozen.
type frozenCopy struct {
	*session
	node     shardrpc.NodeID
	response response // Its Copy is not nil.
}

// freezeNewestCopy stores the most up-to-date copy of a shard in frozen. It returns false if no node has a stopped replica,
// because the shard's disks are then the better source.
func (s *Service) freezeNewestCopy(ctx context.Context, shard allocator.ShardID, frozen *frozenShard) bool {
	copies := s.freezeCopies(ctx, shard)
	var newest *frozenCopy
	if slices.ContainsFunc(copies, func(c *frozenCopy) bool { return c.response.Copy.IsStopped }) {
		newest = slices.MaxFunc(copies, compareCopies)
		frozen.set(newest.session, newest.response)
		frozen.copyOf = newest.node
		frozen.mayBeIncomplete = !haveAllAcknowledged(copies)
		s.cfg.Log.Warn("backing up a shard without a leader from the memory of a node",
			"shard", int(shard), "from", string(newest.node), "complete", !frozen.mayBeIncomplete)
	}
	closeOtherCopies(copies, newest)
	return newest != nil
}

// closeOtherCopies makes the nodes release all frozen copies but the chosen one, which may be nil.
func closeOtherCopies(copies []*frozenCopy, chosen *frozenCopy) {
	for _, c := range copies {
		if c != chosen {
			_ = c.Close()
		}
	}
}

func compareCopies(a, b *frozenCopy) int {
	return cmp.Or(cmp.Compare(a.response.Copy.Term, b.response.Copy.Term), cmp.Compare(a.response.Copy.Index, b.response.Copy.Index))
}

// haveAllAcknowledged reports whether the newest of the copies certainly has every acknowledged write.
//
// The voters are those of the newest copy that includes its whole log. Exactly half of them intersect every quorum, but
// the other half can remove a voter and then continue alone. One more voter must therefore report the same voters.
func haveAllAcknowledged(copies []*frozenCopy) bool {
	whole := slices.DeleteFunc(slices.Clone(copies), func(c *frozenCopy) bool { return !c.response.Copy.HasAllAcknowledged })
	if len(whole) == 0 {
		return false
	}
	voters := slices.MaxFunc(whole, compareCopies).response.Copy.Voters
	var stopped, agreeing int
	for _, c := range copies {
		switch info := c.response.Copy; {
		case !slices.Contains(voters, c.node):
		case info.HasAllAcknowledged:
			stopped++
		case slices.Equal(info.Voters, voters):
			agreeing++
		}
	}
	return 2*stopped >= len(voters) && 2*(stopped+agreeing) > len(voters)
}

// freezeCopies makes all nodes freeze their copies of a shard. It omits the nodes that have none or do not respond.
func (s *Service) freezeCopies(ctx context.Context, shard allocator.ShardID) []*frozenCopy {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	members := s.cfg.Cluster().Members
	copies := make([]*frozenCopy, len(members))
	var requests sync.WaitGroup
	for i, member := range members {
		requests.Go(func() { copies[i] = s.freezeCopy(ctx, member.ID, shard) })
	}
	requests.Wait()
	return slices.DeleteFunc(copies, func(c *frozenCopy) bool { return c == nil })
}

// freezeCopy makes one node freeze its copy of a shard. It returns nil if that fails.
func (s *Service) freezeCopy(ctx context.Context, node shardrpc.NodeID, shard allocator.ShardID) *frozenCopy {
	sess, err := s.connect(ctx, node, shard)
	if err != nil {
		return nil
	}
	resp, err := sess.call(ctx, request{Op: opFreezeCopy})
	if err != nil || resp.Copy == nil {
		_ = sess.Close()
		return nil
	}
	return &frozenCopy{sess, node, resp}
}

// completeUntil returns the time from which the cut may lack acknowledged writes. It returns false if the cut is complete.
// The log time of an idle shard stands still, so each node counts as up to date until the latest time among its copies.
// Inactive shards do not count, because they have no copyOf.
func (f frozenCut) completeUntil() (time.Time, bool) {
	latestByNode := make(map[shardrpc.NodeID]allocator.Millis)
	for _, frozen := range f {
		latestByNode[frozen.copyOf] = max(latestByNode[frozen.copyOf], frozen.state.LogTime)
	}
	var times []allocator.Millis
	for _, frozen := range f {
		if frozen.mayBeIncomplete {
			times = append(times, latestByNode[frozen.copyOf])
		}
	}
	if len(times) == 0 {
		return time.Time{}, false
	}
	return time.UnixMilli(int64(slices.Min(times))).UTC(), true
}
