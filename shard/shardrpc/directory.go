package shardrpc

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/shard/transport/peernet"
)

// DirectoryConfig configures a Directory.
type DirectoryConfig struct {
	Shards  int      // number of shards in the cluster
	Metrics *Metrics // may be nil
	// LeaderlessSince returns the time since which the shard's replica in this process has had no leader. It
	// returns the zero time if the replica knows a leader, or if this process has no replica of the shard. The
	// field may be nil.
	LeaderlessSince func(allocator.ShardID) time.Time
	// WallClock returns the wall-clock time of this process. If it is nil, the directory uses time.Now.
	WallClock func() time.Time
}

// Directory tracks the nodes of the cluster, the leader of each shard, and the cluster's log time. It learns
// leaders from hints in responses. If a leader is unknown, it searches in the background (see SearchLeader).
// Its data may be stale, so each node checks for itself whether it is the leader.
//
// Until Close, a Directory runs two goroutines, plus one for each status request in progress and for each open
// leaderQueue. All methods are safe for concurrent use.
type Directory struct {
	wallClock        func() time.Time
	metrics          *Metrics
	leaderlessSince  func(allocator.ShardID) time.Time // from DirectoryConfig; never nil
	createdAt        time.Time
	ctx              context.Context // ends with Close
	cancel           context.CancelFunc
	stopped          chan struct{} // closed when run has returned
	refreshRequested chan struct{}
	logTimeRequested chan struct{}

	queues           []*leaderQueue // by shard
	lastSuccessNanos []atomic.Int64 // time of each shard's last success, in nanoseconds since createdAt
	activeShards     atomic.Int32
	logTime          atomic.Pointer[logTimeSample] // nil until a leader has reported its log time

	mu      sync.RWMutex
	members map[NodeID]*member
	routes  []shardRoute // by shard

	minLogTime allocator.Millis // the latest argument of AdvanceLogTime
}

// member is a node with its last status. Directory.mu guards it.
type member struct {
	node          Node
	statusWanted  bool // The next refresh requests the node's status.
	statusPending bool // A background status request is in progress.
	status        Status
	statusAt      time.Time // when status arrived
}

// shardRoute holds the presumed leader of one shard and its current outage, if any. Directory.mu guards it.
type shardRoute struct {
	hosts             []string  // nodes that are assigned a replica
	leader            NodeID    // empty if unknown
	term              uint64    // highest term with a leader in any status; never decreases
	failingSince      time.Time // first failure since the last success; zero if there is none
	lastFailureReason Reason    // of the last failure
	search            leaderSearch
	tenure            tenure
}

// NewDirectory returns a directory without members.
func NewDirectory(cfg DirectoryConfig) *Directory {
	ctx, cancel := context.WithCancel(context.Background())
	d := &Directory{
		metrics:          cfg.Metrics.orUnregistered(),
		leaderlessSince:  cfg.LeaderlessSince,
		wallClock:        cfg.WallClock,
		createdAt:        time.Now(),
		ctx:              ctx,
		cancel:           cancel,
		stopped:          make(chan struct{}),
		refreshRequested: make(chan struct{}, 1),
		logTimeRequested: make(chan struct{}, 1),
		lastSuccessNanos: make([]atomic.Int64, cfg.Shards),
		members:          make(map[NodeID]*member),
		routes:           make([]shardRoute, cfg.Shards),
	}
	for shard := range cfg.Shards {
		d.queues = append(d.queues, &leaderQueue{dir: d, shard: allocator.ShardID(shard), wake: make(chan struct{}, 1)})
	}
	d.SetActiveShards(cfg.Shards)
	if d.leaderlessSince == nil {
		d.leaderlessSince = func(allocator.ShardID) time.Time { return time.Time{} }
	}
	if d.wallClock == nil {
		d.wallClock = time.Now
	}
	go d.run(ctx)
	return d
}

// Close stops the background work. The directory can still be read.
func (d *Directory) Close() {
	d.cancel()
	<-d.stopped
}

// Shards returns the number of shards in the cluster.
func (d *Directory) Shards() int { return len(d.routes) }

// ActiveShards returns the number of active shards. These are the lowest-numbered shards, and only they hold stock.
func (d *Directory) ActiveShards() int { return int(d.activeShards.Load()) }

// SetActiveShards sets the number of active shards. Until the first call, all shards count as active.
func (d *Directory) SetActiveShards(shards int) { d.activeShards.Store(int32(shards)) }

// SetHosts sets the nodes that are assigned a replica of each shard. The caller must not modify the lists afterward.
func (d *Directory) SetHosts(hostsByShard [][]string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for shard := range min(len(hostsByShard), len(d.routes)) {
		d.routes[shard].hosts = hostsByShard[shard]
	}
}

// SetMember adds or replaces a node, and requests its status in the background.
func (d *Directory) SetMember(id NodeID, node Node) {
	if client, isRemote := node.(*Client); isRemote {
		client.peer.OnSilence(func(conn *peernet.Conn) { d.leaveSilentNode(id, conn) })
	}
	d.mu.Lock()
	d.members[id] = &member{node: node, statusWanted: true}
	d.mu.Unlock()
	d.scheduleRefresh()
}

// RemoveMember removes a node, also as the leader of any shard.
func (d *Directory) RemoveMember(id NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.members, id)
	for i := range d.routes {
		if d.routes[i].leader == id {
			d.routes[i].leader = ""
		}
	}
}

// Member returns a node by its ID.
func (d *Directory) Member(id NodeID) (Node, bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	m, ok := d.members[id]
	if !ok {
		return nil, false
	}
	return m.node, true
}

// Leader returns the presumed leader of a shard. If no leader is known, it starts a search and returns false.
func (d *Directory) Leader(shard allocator.ShardID) (NodeID, Node, bool) {
	id, node, ok := d.knownLeader(shard)
	if !ok {
		d.SearchLeader(shard)
	}
	return id, node, ok
}

// knownLeader is like Leader, but does not start a search.
func (d *Directory) knownLeader(shard allocator.ShardID) (NodeID, Node, bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if int(shard) >= len(d.routes) {
		return "", nil, false
	}
	id := d.routes[shard].leader
	m, ok := d.members[id]
	if id == "" || !ok {
		return "", nil, false
	}
	return id, m.node, true
}

// restoreStatusMaxAge is the age from which IsRestoring requests a leader's status again.
const restoreStatusMaxAge = 5 * time.Second

// IsRestoring reports whether a shard is closed for a restore, according to the last status of its leader. If that status
// is old, it requests another in the background.
func (d *Directory) IsRestoring(shard allocator.ShardID) bool {
	id, _, _ := d.knownLeader(shard)
	d.mu.Lock()
	defer d.mu.Unlock()
	leader, ok := d.members[id]
	if !ok {
		return false
	}
	if time.Since(leader.statusAt) > restoreStatusMaxAge && !leader.statusPending && !leader.isSilent() {
		leader.statusWanted = true
		d.scheduleRefresh()
	}
	return slices.ContainsFunc(leader.status.Shards, func(s ShardStatus) bool { return s.Shard == shard && s.Restoring })
}

// LearnLeader records a hint that leader leads shard. It ignores nodes that are not members.
func (d *Directory) LearnLeader(shard allocator.ShardID, leader NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.members[leader]; ok && int(shard) < len(d.routes) {
		d.routes[shard].setLeader(leader)
	}
}

// LearnLeaderInTerm records a second-hand hint that leader leads shard in the given term. The hint is ignored if a
// node's status has already reported that term or a later one. The hint's term is not stored, so a later status can
// override the hint whatever its term.
func (d *Directory) LearnLeaderInTerm(shard allocator.ShardID, leader NodeID, term uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.members[leader]; !ok || int(shard) >= len(d.routes) || term <= d.routes[shard].term {
		return
	}
	d.routes[shard].setLeader(leader)
}

// ForgetLeader clears the leader of shard if it is still the given node.
func (d *Directory) ForgetLeader(shard allocator.ShardID, node NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if int(shard) < len(d.routes) && d.routes[shard].leader == node {
		d.routes[shard].leader = ""
	}
}

// RecordSuccess records that a request to shard succeeded, which ends any recorded outage and releases the
// requests that wait for its leader.
func (d *Directory) RecordSuccess(shard allocator.ShardID) {
	if int(shard) < len(d.lastSuccessNanos) {
		d.lastSuccessNanos[shard].Store(int64(time.Since(d.createdAt)))
		d.queues[shard].recordServed()
	}
	if reason, since := d.recordedOutage(shard); reason == ReasonNone && since.IsZero() {
		return // the usual case, without the write lock
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if int(shard) < len(d.routes) {
		d.routes[shard].failingSince, d.routes[shard].lastFailureReason = time.Time{}, ReasonNone
	}
}

// RecordFailure records that a request to shard failed, and why. The argument since is the start of the outage, or
// zero if the caller does not know it. The directory keeps the earliest start since the last success.
func (d *Directory) RecordFailure(shard allocator.ShardID, reason Reason, since time.Time) {
	now := time.Now()
	if since.IsZero() || since.After(now) {
		since = now
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if int(shard) >= len(d.routes) {
		return
	}
	r := &d.routes[shard]
	r.lastFailureReason = reason
	if r.failingSince.IsZero() || since.Before(r.failingSince) {
		r.failingSince = since
	}
}

// recordNoLeader records a failure because the leader of shard is unknown. It keeps the reason of an earlier
// failure, which is more informative.
func (d *Directory) recordNoLeader(shard allocator.ShardID) {
	reason, _ := d.recordedOutage(shard)
	if reason == ReasonNone {
		reason = ReasonNotLeader
	}
	d.RecordFailure(shard, reason, time.Time{})
}

// Outage returns why shard is unavailable and since when. It returns zero values if the shard is available.
//
// The time is the earliest known sign of the outage (a failed request, a broken connection, or a local replica
// without a leader), so that all reports of the outage agree. The time is never before the last success, because an
// unused connection or an isolated replica may have been broken long before the outage.
func (d *Directory) Outage(shard allocator.ShardID) (Reason, time.Time) {
	reason, since := d.recordedOutage(shard)
	if since.IsZero() {
		return reason, since
	}
	if leaderlessSince := d.leaderlessSince(shard); !leaderlessSince.IsZero() && leaderlessSince.Before(since) {
		since = leaderlessSince
	}
	if int(shard) < len(d.lastSuccessNanos) {
		if lastSuccess := d.lastSuccessNanos[shard].Load(); lastSuccess > 0 && since.Sub(d.createdAt) < time.Duration(lastSuccess) {
			since = d.createdAt.Add(time.Duration(lastSuccess))
		}
	}
	return reason, since
}

// recordedOutage returns the reason of the shard's last failure, and the recorded start of its outage.
func (d *Directory) recordedOutage(shard allocator.ShardID) (Reason, time.Time) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if int(shard) >= len(d.routes) {
		return ReasonNoReplica, time.Time{}
	}
	return d.routes[shard].lastFailureReason, d.routes[shard].failingSince
}

// MemberStatus is a node's last status, and the error of the request for its current status.
type MemberStatus struct {
	Node   NodeID
	Status Status // the last status received, which may be stale
	Err    error  // nil if Status is current

	ReceivedAt time.Time // when Status arrived, on this process's monotonic clock
}

// FetchStatuses requests the status of all nodes concurrently, and waits for all responses or until ctx ends. The
// result is sorted by node ID.
func (d *Directory) FetchStatuses(ctx context.Context) []MemberStatus {
	ids := d.Members()
	errs := make([]error, len(ids)) // Callers do not share errors, because each has its own deadline.
	var wait sync.WaitGroup
	for i, id := range ids {
		wait.Go(func() { errs[i] = d.fetchStatus(ctx, id) })
	}
	wait.Wait()
	d.mu.RLock()
	defer d.mu.RUnlock()
	var all []MemberStatus
	for i, id := range ids {
		if m, ok := d.members[id]; ok {
			all = append(all, MemberStatus{Node: id, Status: m.status, Err: errs[i], ReceivedAt: m.statusAt})
		}
	}
	return all
}

// Members returns the sorted IDs of the nodes.
func (d *Directory) Members() []NodeID {
	d.mu.RLock()
	defer d.mu.RUnlock()
	ids := make([]NodeID, 0, len(d.members))
	for id := range d.members {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, cmp.Compare[NodeID])
	return ids
}

// fetchStatus requests a node's status, stores it, and updates the leaders from it.
func (d *Directory) fetchStatus(ctx context.Context, id NodeID) error {
	d.mu.RLock()
	m, ok := d.members[id]
	d.mu.RUnlock()
	if !ok {
		return nil
	}
	status, err := m.node.Status(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil || d.members[id] != m { // The request failed, or the member was replaced meanwhile.
		return err
	}
	m.status, m.statusAt = status, time.Now()
	for i := range status.Shards {
		d.learnLeaderAndLogTime(id, &status.Shards[i])
	}
	return nil
}

// learnLeaderAndLogTime updates a shard's route from the status that node id reported. The highest term wins. Within a
// term, the leader's own status overrides that of other nodes. A status without a leader is ignored, because its term
// may belong to an election that the node cannot win. The caller must hold d.mu.
func (d *Directory) learnLeaderAndLogTime(id NodeID, s *ShardStatus) {
	if int(s.Shard) >= len(d.routes) || s.Term < d.routes[s.Shard].term {
		return
	}
	if _, ok := d.members[s.Leader]; !ok {
		return
	}
	r := &d.routes[s.Shard]
	isFromReadyLeader := s.IsReadyLeader && s.Leader == id
	if s.Term > r.term || r.leader == "" || isFromReadyLeader {
		r.setLeader(s.Leader)
	}
	if isFromReadyLeader {
		d.queues[s.Shard].recordReadyStatus()
	}
	if s.Term > r.term {
		d.queues[s.Shard].startRound()
	}
	r.term = s.Term
	d.learnLogTime(s, d.members[id].status.HasSpareCPU)
}
