// Package raftfsm connects the ledger of one shard to Raft. It contains:
//
//   - The versioned and checksummed formats of log entries (entry.go), snapshots (snapshot.go) and backups (backup.go).
//   - FSM, which wraps the ledger as a raft.FSM (fsm.go).
//   - LogClock, which generates the timestamps of log entries, the ledger's only source of time (clock.go).
//   - Proposer, which batches commands into an entry while earlier entries are being committed (proposer.go and
//     batching.go). It tracks the unfinished commands (pending.go), and reports for each whether it was applied, was not
//     applied, or has an unknown outcome (outcome.go). Large carts get a limited share of each entry (large_carts.go).
//
// Each replica has one FSM, one LogClock and one Proposer. Package shard handles nodes, peers, storage and elections.
//
// A Proposer runs one goroutine that builds entries, and one goroutine for each entry in flight. Its two timers run
// their functions on goroutines of their own. FSM and LogClock start no goroutines, because Raft calls the FSM.
package raftfsm
