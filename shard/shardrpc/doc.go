// Package shardrpc defines the protocol between routers and nodes. It contains the request and response types,
// their transport, and the Dispatcher, which finds a shard's leader.
//
// A proposal has one of three outcomes: applied, not applied, or unknown. Unknown means that the command may be
// applied, now or later. Such a command may only be retried unchanged.
//
// The layers, from the bottom up:
//   - contract.go defines Node and its requests, whose JSON tags are the wire format. limits.go has their limits.
//   - client.go implements Node for a node in another process. Frequent requests use package peernet
//     (remote_proposal.go, stockread.go, short_reads.go). The others use package peerhttp (server.go).
//   - directory.go and clock.go track the leader of each shard and the log time.
//   - leader_queue.go holds the requests that wait for a leader, and succession.go takes requests away from a frozen one.
//   - dispatch.go sends a command to its leader, and retries until the deadline. reads.go and stockread.go do
//     the same for reads.
//
// Only the Dispatcher retries.
//
// Deadlines are sent as the remaining time, which counts from the request's arrival, so nodes need no common clock.
// The network delay is not subtracted. A command can therefore be applied that much later than its caller's
// deadline, which is consistent with the outcome "unknown" that the caller has received.
package shardrpc
