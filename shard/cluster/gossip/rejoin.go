package gossip

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"stockade/internal/sleep"
)

const (
	// joinTimeout limits one attempt to join a member.
	joinTimeout = 3 * time.Second
	// rejoinIntervalWhileCutOff is the interval between join attempts while no other node is alive.
	rejoinIntervalWhileCutOff = time.Second
	// routerRetention is how long a dead or departed router stays in the view. A node stays for as long as it
	// belongs to the cluster.
	routerRetention = 10 * time.Minute
)

// rejoinLoop tries to contact missing members until ctx ends. memberlist forgets a dead member after 30 seconds, so
// without this loop the two sides of a long partition would never reconnect.
func (m *Membership) rejoinLoop(ctx context.Context) {
	var failures joinFailures
	for {
		m.pruneMembers(time.Now().Add(-routerRetention))
		m.restoreShadowedMembers()
		attempts := m.joinMissing(ctx)
		if ctx.Err() != nil {
			return
		}
		failures = m.reportAttempts(attempts, failures)
		if !m.awaitNextRound(ctx) {
			return
		}
	}
}

// awaitNextRound waits for about Timing.RejoinInterval, or less if no other node is alive. It returns false if ctx ends.
func (m *Membership) awaitNextRound(ctx context.Context) bool {
	due := time.Now().Add(m.cfg.Timing.RejoinInterval)
	step := min(m.cfg.Timing.RejoinInterval, rejoinIntervalWhileCutOff)
	isOther := func(node Member) bool { return node.memberlistName != m.memberlistName }
	for sleep.For(ctx, step/2+rand.N(step)) {
		if time.Now().After(due) || !slices.ContainsFunc(m.View().Alive(Node), isOther) {
			return true
		}
	}
	return false
}

// restoreShadowedMembers puts live members back into the view after a later process with the same ID has hidden
// them and exited. Such a process may have been started from a copy of a node's disk. The original member has not
// changed, so memberlist sends no event for it.
func (m *Membership) restoreShadowedMembers() {
	v := m.View()
	for _, n := range m.list.Members() {
		if !slices.ContainsFunc(v.Members, func(known Member) bool { return known.memberlistName == n.Name }) {
			(*delegate)(m).recordMember(n, Alive)
		}
	}
}

// rejoinTargets returns the addresses at which a missing member may be. They always include the seeds, because a member
// cannot know whether others exist that it has never seen.
func (m *Membership) rejoinTargets() []string {
	m.mu.Lock()
	targets, configuredAddrs := slices.Clone(m.seedAddrs), m.configuredAddrs
	m.mu.Unlock()
	v := m.View()
	for i := range v.Members {
		if v.Members[i].State == Dead {
			targets = append(targets, v.Members[i].GossipAddr)
		}
	}
	for id, configured := range configuredAddrs() {
		if last := v.memberOrZero(v.find(Node, id)); last.State != Alive {
			targets = append(targets, configured, last.GossipAddr)
		}
	}
	return slices.DeleteFunc(targets, func(target string) bool { return target == "" })
}

// joinMissing tries to join the member at each of the rejoinTargets, unless that member is alive already. A complete
// cluster therefore opens no connection. The attempts run concurrently, because an outdated address can cost a timeout.
func (m *Membership) joinMissing(ctx context.Context) []attempt {
	addrs, failedLookups := resolveAll(ctx, m.rejoinTargets())
	addrs = slices.DeleteFunc(addrs, m.View().hasLiveMemberAt)
	joins := mapConcurrently(addrs, func(addr string) attempt { return attempt{addr: addr, err: m.join(ctx, addr)} })
	return append(failedLookups, joins...)
}

// join joins the member at addr, which is IP:PORT.
func (m *Membership) join(ctx context.Context, addr string) error {
	memberMeta := m.currentMeta()
	resp, err := dialHandshake(ctx, addr, handshakeMessage{ClusterID: m.cfg.ClusterID, Name: m.memberlistName, Meta: &memberMeta})
	switch {
	case err != nil:
		return err
	case resp.Name == m.memberlistName:
		return nil // The address is this member's own.
	case resp.Rejection != "":
		return fmt.Errorf("the member at %s rejected this process: %s", addr, resp.Rejection)
	}
	if _, err = m.list.Join([]string{addr}); err != nil {
		return fmt.Errorf("%s belongs to this cluster but cannot decrypt this member's messages: use the same --gossip-key-file on all members (%w)", addr, err)
	}
	return nil
}

// joinFailures holds the last logged error for each address that failed in a round, or "" after its first failure.
type joinFailures map[string]string

// reportAttempts counts the attempts of a round, and returns its failures. It logs an error from the second consecutive
// failure on, and only when the error changes.
func (m *Membership) reportAttempts(attempts []attempt, previous joinFailures) joinFailures {
	failures := make(joinFailures)
	for _, a := range attempts {
		m.metrics.joins.WithLabelValues(joinResult(a.err)).Inc()
		if a.err == nil {
			continue
		}
		logged, again := previous[a.addr]
		if !again { // The member may be starting, or may not know yet that this member has joined the cluster.
			failures[a.addr] = ""
			continue
		}
		failures[a.addr] = a.err.Error()
		if logged != a.err.Error() {
			m.cfg.Log.Warn("cannot join cluster member", "address", a.addr, "error", a.err)
		}
	}
	return failures
}

func (m *Membership) currentMeta() Meta {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.localMeta
}

// pruneMembers removes two kinds of member from the view: routers that died or left before the given time, and
// nodes that no longer belong to the cluster.
func (m *Membership) pruneMembers(before time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v := m.View()
	next, nodes := &View{Leaders: v.Leaders}, m.cfg.knownNodes()
	for i := range v.Members {
		old := &v.Members[i]
		keep := old.State == Alive || old.StateSince.After(before)
		if _, member := nodes[old.ID]; old.Role == Node {
			keep = member || m.cfg.NodeIncarnations == nil
		}
		if keep {
			next.Members = append(next.Members, *old)
		}
	}
	if len(next.Members) < len(v.Members) {
		m.publish(next)
	}
}
