package gossip

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"stockade/internal/sleep"
)

const (
	// joinTimeout limits one attempt to join a member.
	joinTimeout = 3 * time.Second
	// rejoinIntervalWhileAlone is the interval between join attempts while no other member is alive.
	rejoinIntervalWhileAlone = time.Second
	// routerRetention is how long a dead or departed router stays in the view. A node stays for as long as it
	// belongs to the cluster.
	routerRetention = 10 * time.Minute
)

// rejoinLoop tries to contact missing members until ctx ends. memberlist forgets a dead member after 30 seconds, so
// without this loop the two sides of a long partition would never reconnect.
func (m *Membership) rejoinLoop(ctx context.Context) {
	// loggedErrors holds the last logged error for each address, or "" after the first failure.
	loggedErrors := make(map[string]string)
	for {
		m.pruneMembers(time.Now().Add(-routerRetention))
		m.restoreShadowedMembers()
		for _, target := range m.rejoinTargets() {
			m.tryJoin(ctx, target, loggedErrors)
		}
		pause := m.cfg.Timing.RejoinInterval
		if m.countAlive() <= 1 && len(m.seeds()) > 0 {
			pause = min(pause, rejoinIntervalWhileAlone)
		}
		if !sleep.For(ctx, pause/2+rand.N(pause)) {
			return
		}
	}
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

// rejoinTargets returns the addresses of dead members. It adds the seed addresses if any member is missing.
func (m *Membership) rejoinTargets() []string {
	v := m.View()
	var targets []string
	for i := range v.Members {
		if v.Members[i].State == Dead {
			targets = append(targets, v.Members[i].GossipAddr)
		}
	}
	if len(targets) > 0 || m.countAlive() <= 1 || len(v.Alive(Node)) < len(m.cfg.knownNodes()) {
		targets = append(targets, m.seeds()...)
	}
	return targets
}

// tryJoin joins the members at target, which may resolve to several addresses. It logs an error from the second
// consecutive failure on, and only when the error changes.
func (m *Membership) tryJoin(ctx context.Context, target string, loggedErrors map[string]string) {
	err := m.join(ctx, target)
	if ctx.Err() != nil {
		return
	}
	m.metrics.joins.WithLabelValues(joinResult(err)).Inc()
	if err == nil {
		delete(loggedErrors, target)
		return
	}
	if logged, again := loggedErrors[target]; !again {
		// The target may be starting, or may not know yet that this member has joined the cluster.
		loggedErrors[target] = ""
	} else if logged != err.Error() {
		loggedErrors[target] = err.Error()
		m.cfg.Log.Warn("cannot join cluster member", "address", target, "error", err)
	}
}

func (m *Membership) join(ctx context.Context, target string) error {
	addrs, err := resolve(ctx, target)
	if err != nil {
		return err
	}
	memberMeta := m.currentMeta()
	var errs []error
	for _, addr := range addrs {
		resp, err := dialHandshake(ctx, addr, handshakeMessage{
			ClusterID: m.cfg.ClusterID,
			Name:      m.memberlistName,
			Meta:      &memberMeta,
		})
		switch {
		case err != nil:
		case resp.Name == m.memberlistName:
			return nil // The address is this member's own.
		case resp.Rejection != "":
			err = fmt.Errorf("the member at %s rejected this process: %s", addr, resp.Rejection)
		default:
			if _, err = m.list.Join([]string{addr}); err == nil {
				return nil
			}
			err = fmt.Errorf("%s belongs to this cluster but cannot decrypt this member's messages: use the same --gossip-key-file on all members (%w)", addr, err)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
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

// resolve looks up the host in a HOST:PORT address, and returns one IP:PORT for each result.
func resolve(ctx context.Context, target string) ([]string, error) {
	host, port, err := net.SplitHostPort(target)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	addrs := make([]string, len(ips))
	for i, ip := range ips {
		addrs[i] = net.JoinHostPort(ip, port)
	}
	return addrs, nil
}

// DiscoverClusterID asks the members at the given addresses for their cluster ID. It fails if no member responds,
// or if the members belong to different clusters.
func DiscoverClusterID(ctx context.Context, join []string) (cluster string, err error) {
	var where []string
	err = handshakeAll(ctx, join, func(addr string, resp handshakeMessage) error {
		if cluster != "" && resp.ClusterID != cluster {
			return fmt.Errorf("the addresses belong to different clusters: %s in cluster %s, %s in cluster %s",
				strings.Join(where, " and "), cluster, addr, resp.ClusterID)
		}
		cluster = resp.ClusterID
		where = append(where, addr)
		return nil
	})
	return cluster, err
}

// FindNodes contacts the members at the given addresses, and returns the metadata of those that are nodes.
func FindNodes(ctx context.Context, join []string) (nodes []Meta, err error) {
	err = handshakeAll(ctx, join, func(_ string, resp handshakeMessage) error {
		if resp.Meta != nil && resp.Meta.Role == Node {
			nodes = append(nodes, *resp.Meta)
		}
		return nil
	})
	return nodes, err
}

// handshakeAll performs a handshake with every address that the targets in join resolve to, and passes each
// response to handle. It fails if no member responds.
func handshakeAll(ctx context.Context, join []string, handle func(addr string, resp handshakeMessage) error) error {
	var errs []string
	responded := false
	for _, target := range join {
		addrs, err := resolve(ctx, target)
		if err != nil {
			errs = append(errs, target+": "+err.Error())
			continue
		}
		for _, addr := range addrs {
			resp, err := dialHandshake(ctx, addr, handshakeMessage{})
			if err != nil {
				errs = append(errs, addr+": "+err.Error())
				continue
			}
			responded = true
			if err := handle(addr, resp); err != nil {
				return err
			}
		}
	}
	if !responded {
		return fmt.Errorf("no cluster member responded: %s", strings.Join(errs, "; "))
	}
	return nil
}
