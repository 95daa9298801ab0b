package peernet

import (
	"errors"
	"fmt"
	"net"
	"time"
)

// Two processes can have the same node identity, if a data directory was copied or a process still runs on a
// machine that was given up. The other nodes must not alternate between them, because both would vote and
// acknowledge entries for the same replica. A node therefore stays with the process that it is connected to, until
// that connection closes or times out. A random process ID in the handshake distinguishes the processes.

const (
	// duplicateExitDelay is how long a process may be rejected as a duplicate before it exits. It is longer than
	// the connection of a dead process can stay open.
	duplicateExitDelay = 2*idleTimeout + HandshakeTimeout

	// duplicateLogInterval is the minimum time between two log messages about duplicates of the same node.
	duplicateLogInterval = time.Minute
)

// ErrDuplicateNode is the reason why a duplicate process is rejected, and why it eventually exits.
var ErrDuplicateNode = errors.New("another process is running with the same node identity")

// connToOtherProcess returns an open connection to node that belongs to a process other than processID, or nil if
// there is none. The caller must hold e.mu.
func (e *Endpoint) connToOtherProcess(node string, processID uint16) *Conn {
	if node == "" || processID == 0 {
		return nil
	}
	for c := range e.conns {
		if c.peer == node && c.peerProcessID != processID && !c.IsClosed() {
			return c
		}
	}
	return nil
}

// checkAndLogDuplicate reports whether nc must be rejected because another process with the same node identity is
// connected. If so, it logs both addresses.
func (e *Endpoint) checkAndLogDuplicate(nc net.Conn, node string, processID uint16) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.connToOtherProcess(node, processID)
	if c == nil {
		return false
	}
	if now := time.Now(); now.Sub(e.duplicateLoggedAt[node]) >= duplicateLogInterval {
		e.duplicateLoggedAt[node] = now
		e.cfg.Log.Error("two processes are running as the same node; rejected the second. Stop the one that runs from a "+
			"copied data directory. To move or recover a node, use stockade cluster replace, and never copy its data directory",
			"peer", node, "connected", c.nc.RemoteAddr().String(), "refused", nc.RemoteAddr().String())
	}
	return true
}

// notifyIfSelfIsDuplicate calls Config.OnDuplicateNode if no peer is connected, and at least one peer has rejected this
// process as a duplicate for duplicateExitDelay.
func (e *Endpoint) notifyIfSelfIsDuplicate() {
	e.mu.Lock()
	defer e.mu.Unlock()
	rejected := false
	for _, p := range e.peers {
		if p.CurrentConn() != nil {
			return
		}
		since := p.rejectedAsDuplicateSince()
		rejected = rejected || !since.IsZero() && time.Since(since) >= duplicateExitDelay
	}
	if rejected && e.cfg.OnDuplicateNode != nil {
		e.cfg.OnDuplicateNode(fmt.Errorf("%w, and the other nodes are connected to that process: if this process runs from a copy of the node's "+
			"disk, delete the copy. Never copy a data directory; use stockade cluster replace to start a node with an empty one", ErrDuplicateNode))
	}
}
