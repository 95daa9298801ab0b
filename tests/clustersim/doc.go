// Package clustersim tests whole clusters in virtual time. The nodes, hashicorp/raft, its transport, the
// write-ahead log, the router and the HTTP handlers are real. These parts are simulated:
//   - the network (internal/testutil/memnet)
//   - the disks, which lose data that was not fsynced (shard/storage/simdisk)
//   - the clock of each host, which drifts and jumps
//
// Clients create reservations while faults are injected. At the end, their responses are checked against the state
// of the cluster.
//
// In an ordinary build, the seed (TEST_SEED) determines the random choices, but not the order of goroutines that are
// ready at the same time. "make replay" builds TestRandomFaults with a patched runtime (./replayoverlay), in which the
// seed determines that order too. That runtime preempts no goroutine, so only the ordinary build and the race
// detector find bugs that need a preemption.
package clustersim
