package shardrpc

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
)

const (
	// refreshInterval is the least time between two rounds that ask all nodes for leaders.
	// It is short compared with an election, which takes hundreds of milliseconds, and
	// causes at most 50 small requests a second to a node.
	refreshInterval = 20 * time.Millisecond
	// refreshRoundTimeout is how long a round waits for the slowest node before the next one
	// may begin.
	refreshRoundTimeout = 100 * time.Millisecond
)

// DirectoryConfig configures a Directory.
type DirectoryConfig struct {
	Shards  int      // of the cluster
	Metrics *Metrics // may be nil
	// Leaderless returns since when a shard's replica in this process has known no leader;
	// zero if it knows one, or there is no replica here. It may be nil.
	Leaderless func(allocator.ShardID) time.Time
}

// Directory knows the nodes, which one leads each shard, and what time it is for them. It learns from hints in
// answers and, if a leader is unknown, by asking all nodes in the background at a limited
// rate. Its data may be outdated: only the node itself decides whether it leads.
//
// Until Close it runs one goroutine, and one for each request to a node. All methods are
// safe for concurrent use.
type Directory struct {
	metrics         *Metrics
	leaderlessSince func(allocator.ShardID) time.Time // DirectoryConfig.Leaderless, never nil
	createdAt       time.Time
	cancel          context.CancelFunc
	stopped         chan struct{} // closed when run has returned
	wake            chan struct{} // signals that a leader is needed

	lastSuccess  []atomic.Int64 // last success by shard, in nanoseconds since made
	activeShards atomic.Int32
	logTime      atomic.Pointer[logTimeSample] // nil: no leader has told log time

	mu      sync.RWMutex
	members map[NodeID]*member
	routes  []route // by shard
}

// member is a node with its last status. Directory.mu guards it.
type member struct {
	node          Node
	statusPending bool // its status is being requested
	status        Status
	err           error // of the last request; nil before the first
}

// route is what is known of one shard. Directory.mu guards it.
type route struct {
	leader       NodeID    // empty: unknown
	term         uint64    // highest term with a leader in any status; never decreases
	failingSince time.Time // the first failure since the last success; zero: none
	reason       Reason    // of the last failure
}

// NewDirectory makes a directory without members.
func NewDirectory(cfg DirectoryConfig) *Directory {
	ctx, cancel := context.WithCancel(context.Background())
	d := &Directory{
		metrics:         cfg.Metrics.orUnregistered(),
		leaderlessSince: cfg.Leaderless,
		createdAt:       time.Now(),
		cancel:          cancel,
		stopped:         make(chan struct{}),
		wake:            make(chan struct{}, 1),
		lastSuccess:     make([]atomic.Int64, cfg.Shards),
		members:         make(map[NodeID]*member),
		routes:          make([]route, cfg.Shards),
	}
	d.SetSelling(cfg.Shards)
	if d.leaderlessSince == nil {
		d.leaderlessSince = func(allocator.ShardID) time.Time { return time.Time{} }
	}
	go d.run(ctx)
	return d
}

// Close stops the background work. The directory can still be read.
func (d *Directory) Close() {
	d.cancel()
	<-d.stopped
}

// Shards is the number of shards of the cluster.
func (d *Directory) Shards() int { return len(d.routes) }

// Selling is how many shards have stock, the first ones. Nobody has to ask the others for units.
func (d *Directory) Selling() int { return int(d.activeShards.Load()) }

// SetSelling sets Selling; until then all sell.
func (d *Directory) SetSelling(shards int) { d.activeShards.Store(int32(shards)) }

// SetMember adds or replaces a node, and asks it for leaders.
func (d *Directory) SetMember(id NodeID, node Node) {
	d.mu.Lock()
	d.members[id] = &member{node: node}
	d.mu.Unlock()
	d.Refresh()
}

// RemoveMember forgets a node.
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

// Leader returns the node that seems to lead a shard. If there is none, it starts a search
// and returns false.
func (d *Directory) Leader(shard allocator.ShardID) (NodeID, Node, bool) {
	id, node, ok := d.knownLeader(shard)
	if !ok {
		d.Refresh()
	}
	return id, node, ok
}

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

// Learn records a hint that leader leads shard. It ignores nodes that are not members.
func (d *Directory) Learn(shard allocator.ShardID, leader NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.members[leader]; ok && int(shard) < len(d.routes) {
		d.routes[shard].leader = leader
	}
}

// LearnTerm records another member's statement that leader leads shard in a term. It is
// ignored if a node has reported that term or a later one itself, and later reports of
// nodes replace it whatever its term.
func (d *Directory) LearnTerm(shard allocator.ShardID, leader NodeID, term uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.members[leader]; !ok || int(shard) >= len(d.routes) || term <= d.routes[shard].term {
		return
	}
	d.routes[shard].leader = leader
}

// Forget removes node as the leader of shard, if it still is.
func (d *Directory) Forget(shard allocator.ShardID, node NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if int(shard) < len(d.routes) && d.routes[shard].leader == node {
		d.routes[shard].leader = ""
	}
}

// Succeeded records that shard works.
func (d *Directory) Succeeded(shard allocator.ShardID) {
	if int(shard) < len(d.lastSuccess) {
		d.lastSuccess[shard].Store(int64(time.Since(d.createdAt)))
	}
	if reason, since := d.lastFailure(shard); reason == ReasonNone && since.IsZero() {
		return // the usual case, without the write lock
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if int(shard) < len(d.routes) {
		d.routes[shard].failingSince, d.routes[shard].reason = time.Time{}, ReasonNone
	}
}

// Failed records that shard could not be used, and why. since is the start of the outage;
// if it is zero or late, the first failure after the last success counts.
func (d *Directory) Failed(shard allocator.ShardID, reason Reason, since time.Time) {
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
	r.reason = reason
	if r.failingSince.IsZero() || since.Before(r.failingSince) {
		r.failingSince = since
	}
}

// recordNoLeader records that the leader of shard is unknown. An earlier reason is kept,
// because it explains more.
func (d *Directory) recordNoLeader(shard allocator.ShardID) {
	reason, _ := d.lastFailure(shard)
	if reason == ReasonNone {
		reason = ReasonNotLeader
	}
	d.Failed(shard, reason, time.Time{})
}

// Trouble returns why shard can't be used, and since when; zero if it can. The time is the
// earliest known sign of the outage (a failed request, a broken connection, or a replica
// here without a leader), so that all reports of it agree. It is never before the last
// success, because an unused connection or an isolated replica may have been broken long
// before.
func (d *Directory) Trouble(shard allocator.ShardID) (Reason, time.Time) {
	reason, since := d.lastFailure(shard)
	if since.IsZero() {
		return reason, since
	}
	if leaderlessSince := d.leaderlessSince(shard); !leaderlessSince.IsZero() && leaderlessSince.Before(since) {
		since = leaderlessSince
	}
	if int(shard) < len(d.lastSuccess) {
		if lastSuccess := d.lastSuccess[shard].Load(); lastSuccess > 0 && since.Sub(d.createdAt) < time.Duration(lastSuccess) {
			since = d.createdAt.Add(time.Duration(lastSuccess))
		}
	}
	return reason, since
}

// lastFailure returns the recorded failure of a shard.
func (d *Directory) lastFailure(shard allocator.ShardID) (Reason, time.Time) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if int(shard) >= len(d.routes) {
		return ReasonNoReplica, time.Time{}
	}
	return d.routes[shard].reason, d.routes[shard].failingSince
}

// Refresh asks all nodes for leaders soon, in the background.
func (d *Directory) Refresh() {
	select {
	case d.wake <- struct{}{}:
	default: // it will be
	}
}

// MemberStatus is a node's last status, and the error of the last request.
type MemberStatus struct {
	Node   NodeID
	Status Status // the last one known
	Err    error  // nil if Status is current
}

// Statuses asks all nodes concurrently, and waits for all answers or until ctx ends. The
// result is sorted by node ID.
func (d *Directory) Statuses(ctx context.Context) []MemberStatus {
	ids := d.Members()
	var wait sync.WaitGroup
	for _, id := range ids {
		wait.Go(func() { d.fetchStatus(ctx, id) })
	}
	wait.Wait()
	d.mu.RLock()
	defer d.mu.RUnlock()
	var all []MemberStatus
	for _, id := range ids {
		if m, ok := d.members[id]; ok {
			all = append(all, MemberStatus{Node: id, Status: m.status, Err: m.err})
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

// run asks all nodes whenever a leader is needed, at a limited rate.
func (d *Directory) run(ctx context.Context) {
	defer close(d.stopped)
	var requests sync.WaitGroup
	defer requests.Wait()
	for {
		select {
		case <-d.wake:
		case <-ctx.Done():
			return
		}
		d.refresh(ctx, &requests)
		sleep.For(ctx, refreshInterval)
	}
}

// refresh asks all nodes that are not being asked already.
func (d *Directory) refresh(ctx context.Context, requests *sync.WaitGroup) {
	d.metrics.refreshes.Inc()
	round, done := context.WithTimeout(ctx, refreshRoundTimeout)
	defer done()
	var roundRequests sync.WaitGroup
	for _, id := range d.Members() {
		if !d.tryBeginStatusRequest(id) {
			continue
		}
		roundRequests.Add(1)
		requests.Go(func() {
			defer roundRequests.Done()
			d.fetchStatus(ctx, id)
			d.endStatusRequest(id)
		})
	}
	go func() { roundRequests.Wait(); done() }()
	<-round.Done()
}

// tryBeginStatusRequest starts a background request for a node's status; false if there is one already.
func (d *Directory) tryBeginStatusRequest(id NodeID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	m, ok := d.members[id]
	if !ok || m.statusPending {
		return false
	}
	m.statusPending = true
	return true
}

func (d *Directory) endStatusRequest(id NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if m, ok := d.members[id]; ok {
		m.statusPending = false
	}
}

// fetchStatus requests a node's status and stores it.
func (d *Directory) fetchStatus(ctx context.Context, id NodeID) {
	d.mu.RLock()
	m, ok := d.members[id]
	d.mu.RUnlock()
	if !ok {
		return
	}
	status, err := m.node.Status(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	if m.err = err; err != nil || d.members[id] != m { // failed, or replaced meanwhile
		return
	}
	m.status = status
	for i := range status.Shards {
		d.learnStatus(id, &status.Shards[i])
	}
}

// learnStatus evaluates a node's status of a shard. The newest term counts, and within a
// term the leader's own status counts more than others'. A node without a leader is
// ignored: its term may be that of an election which it can't win. d.mu is held.
func (d *Directory) learnStatus(id NodeID, s *ShardStatus) {
	if int(s.Shard) >= len(d.routes) || s.Term < d.routes[s.Shard].term {
		return
	}
	if _, ok := d.members[s.Leader]; !ok {
		return
	}
	r := &d.routes[s.Shard]
	if s.Term > r.term || r.leader == "" || (s.Ready && s.Leader == id) {
		r.leader = s.Leader
	}
	r.term = s.Term
	d.learnLogTime(s)
}
