// Package shardrpc defines the protocol between routers and nodes. It contains the request and response types,
// their transport, and the Dispatcher, which finds a shard's leader.
//
// A proposal is a group of commands. Each command has one of three outcomes: applied, not applied, or unknown. Unknown
// means that the command may be applied, now or later. Such a command may only be retried unchanged.
//
// The layers, from the bottom up:
//   - contract.go defines Node and its requests, whose JSON tags are the wire format. limits.go has their limits.
//   - proposal.go defines proposals and their responses, and frame.go their wire format.
//   - client.go implements Node for a node in another process. Frequent requests use package peernet
//     (remote_proposal.go, proposal_server.go, stockread.go, short_reads.go). The others use package peerhttp (server.go).
//   - directory.go and clock.go track the leader of each shard and the log time.
//   - leader_queue.go holds the requests that wait for a leader, and succession.go takes requests away from a frozen one.
//   - dispatch.go admits a proposal. Its commands alternate between attempts at the leader (dispatch_attempt.go) and waits
//     (dispatch_retry.go) until the deadline. reads.go and stockread.go retry reads.
//
// Only the Dispatcher retries.
//
// Deadlines are sent as the remaining time, which counts from the request's arrival, so nodes need no common clock.
// The network delay is not subtracted. A command can therefore be applied that much later than its caller's
// deadline, which is consistent with the outcome "unknown" that the caller has received.
package shardrpc
