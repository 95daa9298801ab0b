package shardrpc

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
)

const (
	// refreshInterval is the minimum time between two refreshes. A refresh requests the statuses that the due searches
	// need. The interval is short compared with an election, which takes hundreds of milliseconds.
	refreshInterval = 20 * time.Millisecond
	// refreshRoundTimeout is how long a refresh waits for the slowest node before the next refresh may start.
	refreshRoundTimeout = 100 * time.Millisecond

	// searchBackoffDivisor divides the age of a search to give the pause between its rounds. The pause exceeds
	// refreshInterval only after two seconds, when a normal election has ended. It prolongs an outage by at most 1%.
	searchBackoffDivisor = 100
	// maxSearchPause limits that pause.
	maxSearchPause = 250 * time.Millisecond
	// searchIdleTimeout ends a search that no caller has asked for, so that the next outage starts without a backoff.
	searchIdleTimeout = time.Second
)

// leaderSearch is the state of the search for one shard's leader. Directory.mu guards it.
type leaderSearch struct {
	startedAt   time.Time
	requestedAt time.Time // last call of SearchLeader
	lastRoundAt time.Time
	isPending   bool // SearchLeader was called after the last round.
}

// isDue reports whether the backoff allows another round.
func (s *leaderSearch) isDue(now time.Time) bool {
	pause := min(now.Sub(s.startedAt)/searchBackoffDivisor, maxSearchPause)
	return now.Sub(s.lastRoundAt) >= pause
}

// SearchLeader schedules one round of the search for a shard's leader. It does not block.
//
// A round asks the shard's hosts, so its cost does not grow with the cluster. It also asks one random member, because the
// replicas may have moved without this process knowing.
func (d *Directory) SearchLeader(shard allocator.ShardID) {
	if int(shard) >= len(d.routes) {
		return
	}
	now := time.Now()
	d.mu.Lock()
	search := &d.routes[shard].search
	if now.Sub(search.requestedAt) > searchIdleTimeout {
		search.startedAt = now
	}
	search.requestedAt = now
	search.isPending = true
	d.mu.Unlock()
	d.scheduleRefresh()
}

func (d *Directory) scheduleRefresh() {
	select {
	case d.refreshRequested <- struct{}{}:
	default: // A refresh is already scheduled.
	}
}

// run performs the scheduled refreshes, at a limited rate, until ctx ends.
func (d *Directory) run(ctx context.Context) {
	defer close(d.stopped)
	var requests sync.WaitGroup
	defer requests.Wait()
	requests.Go(func() { d.refreshLogTime(ctx) })
	for {
		select {
		case <-d.refreshRequested:
		case <-ctx.Done():
			return
		}
		if nodes := d.beginStatusRequests(); len(nodes) > 0 {
			d.refresh(ctx, nodes, &requests)
		}
		sleep.For(ctx, refreshInterval)
	}
}

// refresh requests the status of the given nodes. It waits at most refreshRoundTimeout. Slower requests continue in the
// background, tracked by requests.
func (d *Directory) refresh(ctx context.Context, nodes []NodeID, requests *sync.WaitGroup) {
	d.metrics.refreshes.Inc()
	round, done := context.WithTimeout(ctx, refreshRoundTimeout)
	defer done()
	var roundRequests sync.WaitGroup
	for _, id := range nodes {
		roundRequests.Add(1)
		requests.Go(func() {
			defer roundRequests.Done()
			_ = d.fetchStatus(ctx, id) // The next search tries again.
			d.endStatusRequest(id)
		})
	}
	go func() {
		roundRequests.Wait()
		done()
	}()
	<-round.Done()
}

// beginStatusRequests returns the nodes that the next refresh asks: those with statusWanted, the hosts of the shards whose
// search is due, and one random other member. It omits the nodes that have a background request in progress, and marks
// the others as having one.
func (d *Directory) beginStatusRequests() []NodeID {
	d.mu.Lock()
	defer d.mu.Unlock()
	shards := d.takeDueSearches()
	var chosen, others []NodeID
	for id, m := range d.members {
		isHost := slices.ContainsFunc(shards, func(shard allocator.ShardID) bool { return d.mayHost(id, shard) })
		switch {
		case m.statusPending:
		case !m.statusWanted && m.isSilent(): // The refresh would wait for it in vain.
		case m.statusWanted || isHost:
			chosen = append(chosen, id)
		default:
			others = append(others, id)
		}
	}
	if len(shards) > 0 && len(others) > 0 {
		chosen = append(chosen, others[rand.N(len(others))])
	}
	for _, id := range chosen {
		d.members[id].statusWanted = false
		d.members[id].statusPending = true
	}
	return chosen
}

// takeDueSearches returns the shards whose search gets a round now. It schedules another refresh for the searches that
// must wait. The caller must hold d.mu.
func (d *Directory) takeDueSearches() []allocator.ShardID {
	now := time.Now()
	var shards []allocator.ShardID
	for i := range d.routes {
		search := &d.routes[i].search
		switch {
		case !search.isPending:
		case search.isDue(now):
			search.isPending = false
			search.lastRoundAt = now
			shards = append(shards, allocator.ShardID(i))
		default:
			d.scheduleRefresh()
		}
	}
	return shards
}

// mayHost reports whether a member is assigned a replica of the shard, or had one in its last status. The two differ
// while replicas move. Until the assignment is known, every member may be a host. The caller must hold d.mu.
func (d *Directory) mayHost(id NodeID, shard allocator.ShardID) bool {
	assigned := d.routes[shard].hosts
	if len(assigned) == 0 || slices.Contains(assigned, string(id)) {
		return true
	}
	return slices.ContainsFunc(d.members[id].status.Shards, func(s ShardStatus) bool { return s.Shard == shard })
}

func (d *Directory) endStatusRequest(id NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if m, ok := d.members[id]; ok {
		m.statusPending = false
	}
}
