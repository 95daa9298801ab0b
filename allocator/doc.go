// Package allocator defines the interface of a shard's inventory state machine: commands, results, events and
// reports, with their limits and binary encodings. Both routers and nodes use it.
//
// Package ledger contains the state machine that applies the commands. DESIGN.md describes both packages.
package allocator
