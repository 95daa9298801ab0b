// Package wal is the shared write-ahead log of all replicas of a node, with their terms and
// votes.
//
// Concurrent appends of all replicas share one write and one sync: a single writer takes everything
// that is waiting, writes and syncs it, and wakes the callers. Each replica has a [Log] of its own,
// which implements Raft's stores.
//
// # Format
//
// The journal is a sequence of frames in preallocated segment files of a fixed size, which are
// reused. Numbers are little-endian.
//
//	frame:
//	  checksum  4 bytes  CRC-32C of the journal's id and of everything after this field
//	  length    4 bytes  of the records
//	  position  8 bytes  total bytes of the frames before this one
//	  records, and zeros up to a multiple of 8 bytes
//
//	record:
//	  1  entry     shard 2, length of the data 4, checksum 4, index 8, term 8, type 1, data
//	  2  bounds    shard 2, first index 8, last index 8; both 0: the log is empty
//	  3  segments  number 2, then for each: file 4, start position 8, end position 8
//
// A replica's log has the range of its last bounds record, and for each index the entry written
// last. So appending, truncating and copying need no other records, and a segment can be reused
// once it has no live data. The first frame of a segment lists all live segments and repeats the
// bounds of all replicas. Live entries in a mostly unused segment are copied to the newest one; the
// old one is reused after the next first frame has left it out.
//
// A write begins only after the previous one was synced, so a crash can tear only the last frame.
// That one was not acknowledged, and is dropped. The position distinguishes new frames from those
// of a file's earlier use. An unreadable frame with others behind it is damage: the node does not
// start (see [DamageError]).
//
// # Trade-offs
//
// If the last frame was acknowledged and then damaged, that looks like a torn write. A write that
// fails or exceeds its deadline ends the node and is never retried: after a failed sync the kernel
// drops the unwritten data, and the next sync succeeds. One log per replica (raft-wal, bolt) was
// measured and rejected: 16 replicas need 16 syncs instead of one.
package wal
