// Package stockade is the root of the repository and has no code of its own.
//
// Stockade is a cluster that keeps stock levels in memory, replicates them with Raft, and serves reservations at
// flash-sale rates without overselling. The program is cmd/stockade. These are the main packages, from the core
// outward:
//   - allocator: the deterministic state machine for stock and reservations.
//   - raftfsm: the connection between that state machine and Raft's log and snapshots.
//   - shard: a node and its replicas.
//   - shard/shardrpc: the requests that nodes and routers send to shards.
//   - router: the routing of each request to its shard.
//   - router/httpapi: the HTTP API.
//   - router/api: the JSON types of that API.
//
// The tests in this directory check the repository itself for broken links between documents, pages that the manual
// does not list, and unsafe uses of virtual time. The rules for imports and for the length of functions are in .golangci.yml.
package stockade
