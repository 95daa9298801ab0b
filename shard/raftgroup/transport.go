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

// A follower fsyncs once for each request, so a follower with a slow disk keeps up only with large requests. Raft limits
// a request only by the number of its entries, and an entry has up to 1 MiB. The transport therefore adds entries to a
// full request while they are small.
const (
	// MaxAppendEntries is the value for raft.Config.MaxAppendEntries.
	MaxAppendEntries = 16
	// maxExtendedEntries and maxExtendedBytes limit a request to which entries are added.
	maxExtendedEntries = 4096
	maxExtendedBytes   = 4 << 20
)

// transport wraps the Raft transport of one group. It records the acknowledgments of followers, passes incoming
// RPCs through an rpcFilter, and requests no votes while the replica is being rebuilt.
type transport struct {
	*raftnet.Transport
	filter     *rpcFilter
	followers  *followerTracker
	notifier   *commitNotifier
	heartbeats *heartbeatSender
	campaign   *campaign
	readLease  readLease
	sizeLimits appendSizeLimits
	log        *slog.Logger
	shard      allocator.ShardID
	wallClock  func() time.Time
	metrics    *Metrics
}

func newTransport(cfg *Config, filter *rpcFilter, progress func() (logProgress, bool)) *transport {
	t := &transport{
		Transport: cfg.Net.NewTransport(uint16(cfg.Shard), filter.toRaft, filter),
		filter:    filter,
		followers: newFollowerTracker(),
		log:       cfg.Log,
		shard:     cfg.Shard,
		wallClock: cfg.WallClock,
		metrics:   cfg.Metrics,
	}
	t.notifier = &commitNotifier{leaderProgress: progress, send: t.sendNotice, followers: map[raft.ServerID]*noticeTarget{}}
	t.heartbeats = &heartbeatSender{
		lease:     cfg.Raft.LeaderLeaseTimeout,
		roundTrip: t.appendAndRecordAck,
		followers: map[raft.ServerID]*heartbeatTarget{},
	}
	return t
}

// sendNotice sends a commit notice. It ignores failures, which Raft's own requests will also encounter.
func (t *transport) sendNotice(id raft.ServerID, notice *raft.AppendEntriesRequest) {
	_ = t.AppendEntries(id, raft.ServerAddress(id), notice, new(raft.AppendEntriesResponse))
}

// AppendEntries implements raft.Transport. It may add or remove entries at the end of req, from which Raft then takes the
// follower's progress.
func (t *transport) AppendEntries(
	id raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if len(req.Entries) >= MaxAppendEntries {
		req.Entries = t.filter.state.extendEntries(req.Entries)
	}
	if err := t.checkTerm(req.Term); err != nil {
		return err
	}
	if raftnet.IsHeartbeat(req) {
		return t.heartbeats.send(id, req, resp)
	}
	if len(req.Entries) > 0 {
		return t.sendEntries(id, req, resp)
	}
	err := t.appendAndRecordAck(id, req, resp)
	if errors.Is(err, raftnet.ErrJustReturned) && t.isIdleSince(req) {
		// Without new entries, Raft would retry only after its CommitTimeout, and the follower would not be ready until then.
		return t.appendAndRecordAck(id, req, resp)
	}
	return err
}

// sendEntries sends as many of the entries in req as the follower's link is likely to carry.
func (t *transport) sendEntries(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	req.Entries = t.sizeLimits.trim(id, req.Entries)
	err := t.appendAndRecordAck(id, req, resp)
	switch {
	case err == nil:
		t.sizeLimits.recordSuccess(id)
	case !errors.Is(err, raftnet.ErrJustReturned): // That request was not sent.
		t.sizeLimits.recordFailure(id, req.Entries)
	}
	return err
}

// isIdleSince reports whether req carries only the commit index, and the log has not changed since Raft built it.
func (t *transport) isIdleSince(req *raft.AppendEntriesRequest) bool {
	now, leading := t.notifier.leaderProgress()
	then := logProgress{commitIndex: req.LeaderCommitIndex, lastIndex: req.PrevLogEntry}
	return leading && now == then && t.checkTerm(req.Term) == nil
}

// appendAndRecordAck sends a request to a follower, waits for the response, and records a success.
func (t *transport) appendAndRecordAck(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sentAt := time.Now()
	err := t.Transport.AppendEntries(id, raft.ServerAddress(id), req, resp)
	if err != nil || !resp.Success {
		return err
	}
	t.readLease.renew(id, sentRequest{req.Term, sentAt})
	t.filter.coldStart.recordLeaderContact()
	// Raft has counted this node toward the quorum since it appended the entries, so they must be durable before
	// Raft sees the follower's acknowledgment. See logTracker.canDeferSync.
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

// checkTerm returns an error if an outgoing request is not from the current term.
//
// Raft's replication goroutines briefly outlive leadership, and read a log that the next leader is already
// overwriting. A request could then mix old and new entries, and make a follower that has not heard from the new
// leader commit an entry that was never committed (hashicorp/raft pull request 119). The check is safe because Raft
// updates the term before it changes the log, and checkTerm runs after the log was read.
func (t *transport) checkTerm(term uint64) error {
	if t.filter.state.currentTerm() != term {
		return errStaleTerm
	}
	return nil
}

// InstallSnapshot implements raft.Transport.
func (t *transport) InstallSnapshot(
	id raft.ServerID, a raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if err := t.checkTerm(req.Term); err != nil {
		return err
	}
	if err := t.FailSlowlyIfAbsent(id, req.Term); err != nil {
		return err
	}
	endInstall := t.followers.beginInstall(id, req.LastLogIndex)
	defer endInstall()
	err := t.Transport.InstallSnapshot(id, a, req, resp, data)
	if err != nil || !resp.Success {
		return err // Count only accepted snapshots.
	}
	t.followers.recordAck(id, time.Now(), ackPosition{req.Term, req.LastLogIndex})
	peer := clusterconfig.NodeOf(id)
	t.metrics.snapshotsSent.WithLabelValues(shardLabel(t.shard), string(peer)).Inc()
	if t.followers.recordSnapshotInstall(id, time.Now()) {
		t.metrics.countAlarm(t.shard, peer, alarmRepeatedSnapshots)
		t.log.Error("follower repeatedly needs snapshots; check whether its disk or network is slow, and whether it is often restarted or disconnected",
			"peer", peer, "snapshots", snapshotAlarmCount, "within", snapshotAlarmWindow)
	}
	return nil
}

// RequestVote implements raft.Transport. A replica that withholds its votes must not be a candidate either, because
// replicas that lack the same entries could elect it.
func (t *transport) RequestVote(
	id raft.ServerID, a raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if t.filter.votes.isWithheld() {
		return errVotesWithheld
	}
	if t.filter.coldStart.interceptVoteRequest(req, resp, t.wallClock()) {
		return nil
	}
	return t.Transport.RequestVote(id, a, req, resp)
}

// RequestPreVote implements raft.WithPreVote. Like RequestVote, it fails while votes are withheld. See campaign.go for its
// retries.
func (t *transport) RequestPreVote(
	id raft.ServerID, a raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if t.filter.votes.isWithheld() {
		return errVotesWithheld
	}
	return t.campaign.requestPreVote(req, resp, func() error { return t.Transport.RequestPreVote(id, a, req, resp) })
}

// TimeoutNow implements raft.Transport. The request asks a follower to take over, so it suspends the read lease.
func (t *transport) TimeoutNow(
	id raft.ServerID, a raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	t.readLease.suspend(t.filter.state.currentTerm())
	return t.Transport.TimeoutNow(id, a, req, resp)
}
