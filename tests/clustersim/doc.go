// Package clustersim tests whole clusters in virtual time. The nodes, hashicorp/raft, its transport, the
// write-ahead log, the router and the HTTP handlers are real. These parts are simulated:
//   - the network (internal/testutil/memnet)
//   - the disks, which lose data that was not fsynced (shard/storage/simdisk)
//   - the clock of each host, which drifts and jumps
//
// Clients create reservations while faults are injected. At the end, their responses are checked against the state
// of the cluster.
//
// The seed (TEST_SEED) determines all random choices, but not the order of goroutines that are ready at
// the same time. A failing seed can therefore need several attempts to fail again. In contrast, TestProtocol in
// shard/leader/waitqueue repeats a seed exactly.
package clustersim
