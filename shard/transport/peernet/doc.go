// Package peernet multiplexes all requests between two nodes, in both directions, over one
// connection.
//
// # Dialing
//
// A node dials another node when it has a request for it, unless the other node has already dialed. If both dial at
// the same time, there are two connections, and both nodes use the one dialed by the node with the smaller name.
// Nodes therefore need no coordination, and a node that can be reached in only one direction can still participate.
// A process that is not a node dials without a name, and receives no requests.
//
// # Frames
//
// After the handshake (see handshake.go), each side sends frames. A frame consists of a 16-byte header and a body.
// Numbers in the header are little-endian.
//
//	length  4 bytes  of the body, at most maxFrameBodyLen
//	kind    1 byte
//	0       1 byte
//	shard   2 bytes
//	call    8 bytes  ID chosen by the caller and repeated in the response
//
// The response to a request with several items can come in parts, whose shard field has their number of items (see parts.go).
//
// A message longer than maxFrameBodyLen is sent in fragments, one such message at a time. Short messages are sent
// between the fragments, so a long message does not delay heartbeats. Long streams such as snapshots use their own
// connections (see Endpoint.OpenStream).
//
// # Blocking
//
// Senders append to the connection's write queue, and the write loop sends everything in the queue with one system
// call. The read loop calls the handlers of Raft's requests and responses, which must not block. A second goroutine
// calls all other handlers in order of arrival, so that one that waits for a lock does not delay heartbeats. Those
// handlers must not wait for I/O or for another message, because the following messages wait for them. Urgent messages
// go before the others that wait (see Endpoint.Prioritize and UrgencyReporter).
package peernet
