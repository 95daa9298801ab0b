package raftgroup

import (
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/transport/raftnet"
)

// transport is the transport of one group. It notes what followers acknowledge, has a gate before Raft, and
// asks for no votes while the replica is rebuilt.
type transport struct {
	*raftnet.Transport
	filter    *rpcFilter
	followers *followerTracker
	notifier  *commitNotifier
	log       *slog.Logger
	shard     allocator.ShardID
	wallClock func() time.Time
	metrics   *Metrics
}

func newTransport(cfg *Config, filter *rpcFilter, progress func() (logProgress, bool)) *transport {
	t := &transport{
		Transport: cfg.Net.Transport(uint16(cfg.Shard), filter.out, filter), filter: filter, followers: newFollowerTracker(),
		log: cfg.Log, shard: cfg.Shard, wallClock: cfg.Wall, metrics: cfg.Metrics,
	}
	t.notifier = &commitNotifier{progress: progress, send: t.sendNotice, followers: map[raft.ServerID]*noticeTarget{}}
	return t
}

// sendNotice sends a commit notice. It ignores failures, which Raft's own requests will also encounter.
func (t *transport) sendNotice(id raft.ServerID, notice *raft.AppendEntriesRequest) {
	_ = t.AppendEntries(id, raft.ServerAddress(id), notice, new(raft.AppendEntriesResponse))
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(id raft.ServerID, a raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := t.checkTerm(req.Term); err != nil {
		return err
	}
	err := t.Transport.AppendEntries(id, a, req, resp)
	if err != nil || !resp.Success {
		return err
	}
	t.filter.coldStart.recordLeaderContact()
	// Raft has counted this node among the replicas that have the entries since it appended them; see
	// logTracker.canDeferSync.
	if len(req.Entries) > 0 {
		if err := t.filter.state.waitSynced(); err != nil {
			return err
		}
	}
	ack := ackPosition{req.Term, req.PrevLogEntry + uint64(len(req.Entries))}
	t.filter.peerAcks.record(id, ack)
	t.followers.recordAck(id, time.Now(), ack)
	t.notifier.recordAck(id, req)
	return nil
}

var errStaleTerm = errors.New("no longer leader in this term")

// checkTerm refuses requests of a term that is over. Raft's goroutines that replicate outlive the
// leadership by a while, and read a log that the next leader is changing. A request with one
// entry from before the change and one from after it would have a follower that has not heard
// of that leader take what was never committed (hashicorp/raft pull 119). The term is set
// before the log is changed, and looked at after it was read.
func (t *transport) checkTerm(term uint64) error {
	if t.filter.state.currentTerm() != term {
		return errStaleTerm
	}
	return nil
}

// InstallSnapshot implements raft.Transport.
func (t *transport) InstallSnapshot(id raft.ServerID, a raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := t.checkTerm(req.Term); err != nil {
		return err
	}
	err := t.Transport.InstallSnapshot(id, a, req, resp, data)
	if err != nil || !resp.Success {
		return err // only what was taken counts: Raft also sends to a follower that is gone
	}
	t.followers.recordAck(id, time.Now(), ackPosition{req.Term, req.LastLogIndex})
	peer := clusterconfig.NodeOf(id)
	t.metrics.snapshotsSent.WithLabelValues(shardLabel(t.shard), string(peer)).Inc()
	if t.followers.recordSnapshotInstall(id, time.Now()) {
		t.metrics.countAlarm(t.shard, peer, alarmSnapshots)
		t.log.Error("follower repeatedly needs snapshots; check whether it is slow or often "+
			"disconnected. If it is neither, move its replica directory away and restart its node", "peer", peer, "snapshots", snapshotAlarmCount, "within", snapshotAlarmWindow)
	}
	return nil
}

// RequestVote implements raft.Transport. A replica that must not vote must not stand for
// election either: others that lack the same entries could elect it.
func (t *transport) RequestVote(id raft.ServerID, a raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if t.filter.votes.isWithheld() {
		return errVotesWithheld
	}
	if t.filter.coldStart.interceptVoteRequest(req, resp, t.wallClock()) {
		return nil
	}
	return t.Transport.RequestVote(id, a, req, resp)
}

// RequestPreVote implements raft.WithPreVote, for the same reason.
func (t *transport) RequestPreVote(id raft.ServerID, a raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if t.filter.votes.isWithheld() {
		return errVotesWithheld
	}
	return t.Transport.RequestPreVote(id, a, req, resp)
}
