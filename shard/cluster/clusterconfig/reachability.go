package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"net"
)

var errDifferentNode = errors.New("a different node responds at that address")

// CheckOwnAddressReachable returns an error if the address that the other nodes use for this node does not lead to its
// peer port at listenAddr. Such a node could send but not receive. It would consider itself healthy, but its replicas
// would never catch up.
//
// The two addresses may legitimately differ, because the port may listen on a wildcard address or be behind NAT. If
// comparing them is inconclusive, the node dials itself at the address that the other nodes use.
func (m *Manager) CheckOwnAddressReachable(ctx context.Context, listenAddr string) error {
	known := m.Address()
	if known == "" || m.formation.isSingleNode() || addressReachesListener(known, listenAddr) {
		return nil
	}
	err := m.dialSelf(ctx, known)
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("the other nodes expect node %q at %s, but that address does not reach its peer port %s (%w): start with --peer %s, or, if the address has changed, update --initial-cluster on every node",
		m.cfg.NodeID, known, listenAddr, err, known)
}

// isSingleNode reports whether this node is, or is going to be, the only member of its cluster.
func (f *clusterFormation) isSingleNode() bool {
	if c, _ := f.result(); c != nil {
		return len(c.Members) < 2
	}
	return len(f.cfg.InitialPeers) < 2
}

// dialSelf sends a hello to addr, and returns an error unless this node itself responds.
func (m *Manager) dialSelf(ctx context.Context, addr string) error {
	resp, err := m.sendHello(ctx, Peer{ID: m.cfg.NodeID, Addr: addr})
	if err != nil {
		return err
	}
	if resp.ID != m.cfg.NodeID || resp.Incarnation != m.dir.id.Incarnation {
		return errDifferentNode
	}
	return nil
}

// addressReachesListener reports whether the addresses alone show that a connection to known arrives at a port that
// listens on listenAddr. A host name is assumed to match any IP address except a loopback address, which only
// "localhost" matches.
func addressReachesListener(known, listenAddr string) bool {
	if known == listenAddr {
		return true
	}
	host, port, err := net.SplitHostPort(known)
	listenHost, listenPort, listenErr := net.SplitHostPort(listenAddr)
	if err != nil || listenErr != nil || port != listenPort {
		return false
	}
	knownIP, listenIP := net.ParseIP(host), net.ParseIP(listenHost)
	switch {
	case listenHost == "" || listenIP.IsUnspecified():
		return true
	case knownIP == nil && listenIP.IsLoopback():
		return host == "localhost"
	case knownIP == nil:
		return true
	}
	return knownIP.Equal(listenIP)
}
