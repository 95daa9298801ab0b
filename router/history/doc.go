// Package history records what was sold and rejected for each SKU, and who changed what.
//
// Each node has a Store on its disk. Each replica of a shard derives the unit counts from the shard's events. Each
// process counts its own responses, and periodically sends the counts to three nodes. Audit notes go to all nodes. A
// reader queries all nodes, and uses the most complete copy of each source and second.
//
// DESIGN.md explains the design.
package history
