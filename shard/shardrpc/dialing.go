package shardrpc

import (
	"time"

	"stockade/shard/transport/peernet"
)

// This file detects that a process cannot open connections to a node that is running. Proposals still work in that state,
// because they use a connection that is already open, or that the node has opened. Statuses and reads over HTTP fail.

// undialableAfter is how long a failed dial must remain without a success. Nodes request a status about that often, so
// a single failure does not count.
const undialableAfter = 5 * time.Second

// failedDial records a dial that failed although conn, the peernet connection to the same node, stayed open.
type failedDial struct {
	conn *peernet.Conn
	at   time.Time
}

// recordFailedDial records a failed dial. conn is the peernet connection at the start of the dial, or nil.
func (c *Client) recordFailedDial(conn *peernet.Conn) {
	if first := c.firstFailedDial.Load(); conn != nil && (first == nil || first.conn != conn) {
		c.firstFailedDial.Store(&failedDial{conn, time.Now()})
	}
}

// IsUndialable reports whether the node is connected, but this process has neither opened a connection to it nor
// received its status since a dial failed. A node that is down or merely slow to respond is not undialable.
func (c *Client) IsUndialable() bool {
	first := c.firstFailedDial.Load()
	return first != nil && first.conn == c.peer.CurrentConn() && time.Since(first.at) >= undialableAfter
}

// HasResponded reports whether the node has ever responded to a status request of this client. That proves that this
// process could open a connection, long before IsUndialable would show the opposite.
func (c *Client) HasResponded() bool { return c.hasResponded.Load() }

// CannotConnect reports whether the node cannot open a connection to any of the nodes that are connected to it. If only
// some nodes are undialable, the fault is probably theirs.
func (s *Status) CannotConnect() bool {
	return len(s.UndialablePeers) > 0 && len(s.UndialablePeers) >= len(s.ConnectedPeers)
}
