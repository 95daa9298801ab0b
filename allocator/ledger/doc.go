// Package ledger is the deterministic stock state machine of one shard: its SKUs, their stock, and the rules by which the commands
// of package allocator change them.
//
// It is a pure function from (state, command) to (state, result), without clock,
// randomness, goroutines, files, sockets or logs. Times and ids come inside the
// commands. Two replicas that apply the same commands have the same state, byte
// for byte, and their rolling hashes prove it.
//
// The design follows TigerBeetle's state machine (balances with pending, post
// and void; idempotent ids; outcomes as an ordered enum) and adds what a sharded
// stock needs: buckets, and exactly-once transfers between them through an
// outbox and an inbox in the replicated state.
//
// A State is not safe for concurrent use: its owner serializes Begin and Apply,
// and excludes readers while they run. A frozen view (Freeze) can be read from
// other goroutines without a lock.
package ledger
