// Package clustersim runs whole clusters in virtual time for its tests: real
// nodes with hashicorp/raft, its transport, the journal, and the real router
// behind the real HTTP handlers. Simulated are the network (internal/testutil/memnet), disks
// that lose unsynced data (shard/storage/simdisk), and a clock per host that drifts and
// jumps. Clients make reservations meanwhile, and in the end their answers are
// compared with the state of the cluster.
//
// A seed determines all random choices, but not the order of goroutines that are
// ready at the same time. So a failing seed may take some attempts to fail
// again; TestProtocol (shard/leader/waitqueue) repeats a seed exactly.
package clustersim
