// Package peernet multiplexes all requests between two nodes, in both directions, over one
// connection.
//
// # Dialing
//
// A node dials another one when it has a request for it, unless the other has dialed already. If
// both dial at once, there are two connections, and both nodes use the one dialed by the smaller
// name. So nodes need not coordinate, and one that can only be reached in one direction still takes
// part. A process that is not a node dials without a name, and gets no requests.
//
// # Frames
//
// After the greeting (see greeting) each side sends frames: a header of 16 bytes, and a body.
// Numbers are little-endian.
//
//	length  4 bytes  of the body, at most maxBodyLen
//	kind    1 byte
//	0       1 byte
//	shard   2 bytes
//	call    8 bytes  chosen by the caller; the answer has the same
//
// A longer message is sent in pieces of that size, one message at a time, with short ones between
// them, so that it does not delay heartbeats. Long streams such as snapshots have connections of
// their own (Endpoint.Open).
//
// # Blocking
//
// Senders append to the connection's buffer; its writer sends everything waiting with one system
// call. The reader calls the handlers of requests and answers, which must not block: nothing else
// could be received meanwhile.
package peernet
