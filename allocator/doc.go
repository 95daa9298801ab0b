// Package allocator is what is said to the stock of a shard and what it answers: commands, results, events and reports, their
// limits and their encodings. Routers and nodes both speak it.
//
// The state machine that applies the commands is package ledger below it. DESIGN.md is about both.
package allocator
