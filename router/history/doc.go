// Package history stores the sales history, which says what was sold and rejected for each SKU, and the audit log.
//
// Each node has a Store on its disk, and each process has a Recorder. Each replica of a shard derives the unit counts
// from the shard's events. Each process counts its own responses, and periodically sends the counts to three nodes.
// Audit records go to all nodes. A reader queries all nodes, and uses the most complete copy of each source and second.
//
// DESIGN.md explains the design.
package history
