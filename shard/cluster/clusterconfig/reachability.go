package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"net"
)

var errDifferentNode = errors.New("a different node responds at that address")

// CheckReach returns an error if the other nodes can't reach this node's peer port,
// which listens on the given address. Such a node could send and not hear: it would look
// alive to itself, and no shard would ever catch up on it.
//
// The address that the others know may differ from the one that the port listens on: that
// may be all addresses of the machine, or behind a translation of addresses. If comparing them is not
// enough, this node dials itself at the address that the others know.
func (m *Formation) CheckReach(ctx context.Context, listenAddr string) error {
	known := m.Address()
	if known == "" || m.bootstrap.isSingleNode() || addressReachesListener(known, listenAddr) {
		return nil
	}
	err := m.dialSelf(ctx, known)
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("the other nodes expect node %q at %s, but that address does not reach its peer port %s (%w): start with --peer %s, or, if the address has changed, update --initial-cluster on every node",
		m.cfg.NodeID, known, listenAddr, err, known)
}

// isSingleNode reports whether this node is a cluster of its own.
func (b *bootstrap) isSingleNode() bool {
	if c, _ := b.result(); c != nil {
		return len(c.Members) < 2
	}
	return len(b.cfg.Initial) < 2
}

// dialSelf dials an address and expects this node to answer.
func (m *Formation) dialSelf(ctx context.Context, addr string) error {
	resp, err := m.sendHello(ctx, Peer{ID: m.cfg.NodeID, Addr: addr})
	if err != nil {
		return err
	}
	if resp.ID != m.cfg.NodeID || resp.Incarnation != m.dir.id.Incarnation {
		return errDifferentNode
	}
	return nil
}

// addressReachesListener reports whether a connection to known surely arrives at a port that listens on listens, by the addresses
// alone. A name counts as any address but that of the machine itself.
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
