package peernet

import (
	"errors"
	"fmt"
	"net"
	"time"
)

// Two processes are the same node when somebody has copied a data directory, or when one runs on a machine
// that is given up. They must not take turns: both would vote and acknowledge for the same replica. So a
// node keeps to the process that it is connected with, until that connection ends or falls silent. What
// tells processes apart is a random number in the greeting; older versions have none, and are not told apart.

const (
	// duplicateExitDelay is how long a process may be refused before it ends. It is longer than a connection of a
	// process that is gone can last.
	duplicateExitDelay = 2*idleTimeout + HandshakeTimeout

	// duplicateLogInterval is the time between two reports of the same node.
	duplicateLogInterval = time.Minute
)

// ErrTwin is why a process is refused, and in the end why it ends.
var ErrTwin = errors.New("another process is running with the same node identity")

// duplicateConn is a connection with another process that is the node; nil if there is none. e.mu is held.
func (e *Endpoint) duplicateConn(node string, processID uint16) *Conn {
	if node == "" || processID == 0 {
		return nil
	}
	for c := range e.conns {
		if c.peer == node && c.processID != 0 && c.processID != processID && !c.Ended() {
			return c
		}
	}
	return nil
}

// rejectDuplicate reports whether another process is connected that is the node, and logs both then.
func (e *Endpoint) rejectDuplicate(nc net.Conn, node string, processID uint16) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.duplicateConn(node, processID)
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

// exitIfDuplicate ends this process if no node talks to it, and one keeps to another process.
func (e *Endpoint) exitIfDuplicate() {
	e.mu.Lock()
	defer e.mu.Unlock()
	rejected := false
	for _, p := range e.peers {
		if p.Current() != nil {
			return
		}
		since := p.rejectedAsDuplicateSince()
		rejected = rejected || !since.IsZero() && time.Since(since) >= duplicateExitDelay
	}
	if rejected && e.cfg.Twin != nil {
		e.cfg.Twin(fmt.Errorf("%w, and the other nodes are connected to that process: if this process runs from a copy of the node's "+
			"disk, delete the copy. Never copy a data directory; use stockade cluster replace to start a node with an empty one", ErrTwin))
	}
}
