package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"net"
)

var errOtherAnswers = errors.New("a different node responds at that address")

// CheckReach returns an error if the other nodes can't reach this node's peer port,
// which listens on the given address. Such a node could send and not hear: it would look
// alive to itself, and no shard would ever catch up on it.
//
// The address that the others know may differ from the one that the port listens on: that
// may be all addresses of the machine, or behind a translation of addresses. If comparing them is not
// enough, this node dials itself at the address that the others know.
func (f *Formation) CheckReach(ctx context.Context, listens string) error {
	known := f.Address()
	if known == "" || f.agreement.alone() || leadsTo(known, listens) {
		return nil
	}
	err := f.meetSelf(ctx, known)
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("the other nodes expect node %q at %s, but that address does not reach its peer port %s (%w): start with --peer %s, or, if the address has changed, update --initial-cluster on every node",
		f.cfg.NodeID, known, listens, err, known)
}

// alone reports whether this node is a cluster of its own.
func (a *agreement) alone() bool {
	if c, _ := a.result(); c != nil {
		return len(c.Members) < 2
	}
	return len(a.cfg.Initial) < 2
}

// meetSelf dials an address and expects this node to answer.
func (f *Formation) meetSelf(ctx context.Context, addr string) error {
	in, err := f.hello(ctx, Peer{ID: f.cfg.NodeID, Addr: addr})
	if err != nil {
		return err
	}
	if in.ID != f.cfg.NodeID || in.Incarnation != f.dir.id.Incarnation {
		return errOtherAnswers
	}
	return nil
}

// leadsTo reports whether a connection to known surely arrives at a port that listens on listens, by the addresses
// alone. A name counts as any address but that of the machine itself.
func leadsTo(known, listens string) bool {
	if known == listens {
		return true
	}
	host, port, err := net.SplitHostPort(known)
	on, onPort, onErr := net.SplitHostPort(listens)
	if err != nil || onErr != nil || port != onPort {
		return false
	}
	at, ip := net.ParseIP(host), net.ParseIP(on)
	switch {
	case on == "" || ip.IsUnspecified():
		return true
	case at == nil && ip.IsLoopback():
		return host == "localhost"
	case at == nil:
		return true
	}
	return at.Equal(ip)
}
