// Package wal is the write-ahead log (WAL) that all replicas of a node share. It also stores their Raft terms and
// votes.
//
// Concurrent appends of all replicas share one write and one fsync. A single writer takes everything that is
// waiting, writes and fsyncs it, and wakes the callers. Each replica has its own [Log], which implements Raft's
// storage interfaces. The votes are in a raft-boltdb file, where concurrent writes share one transaction.
//
// # Format
//
// The WAL is a sequence of frames in preallocated segment files of a fixed size, which are reused. Numbers are
// little-endian, and sizes are in bytes.
//
//	frame:
//	  checksum  4 bytes  CRC-32C of the WAL's ID and of everything after this field
//	  length    4 bytes  of the records
//	  position  8 bytes  total bytes of the frames before this one
//	  any number of records, and zeros up to a multiple of 8 bytes
//
//	record:
//	  1  entry     shard 2, length of the data 4, checksum 4, index 8, term 8, type 1, data
//	  2  bounds    shard 2, first index 8, last index 8; both 0: the log is empty
//	  3  segments  count 2, then for each: file 4, start position 8, end position 8
//
// A replica's log covers the index range of its last bounds record. For each index, the entry that was written last
// is the valid one. Appending, truncating and copying therefore need no other kinds of record, and a segment can be
// reused once it has no live entries.
//
// The first frame of a segment lists all live segments and repeats the bounds of all replicas. The live entries of
// a mostly unused segment are copied to the active segment. The old segment is reused after the first frame of a
// later segment has omitted it. Once the first frame of a segment is durable, the previous segment gets an end mark after
// its last frame: the text "end mark" and the position of its end (8 bytes). Segments from before format 10 have no such mark.
//
// A write starts only after the previous write was fsynced, so a crash can tear only the last frame. That frame was
// never acknowledged, and is dropped. The position field distinguishes current frames from those of a file's
// earlier use. An unreadable frame that is followed by valid frames means corruption, and the node does not start
// (see [DamageError]). [Salvage] reads the remaining frames for a recovery.
//
// # Background writes
//
// An fsync waits behind everything else that the node has handed to the disk. The next segment is therefore filled with
// zeros before it is needed, and in small pieces (see [platform.PieceWriter]). Once the active segment is half full, the
// rest is written at once. The copies from a mostly unused segment are spread over several frames.
//
// # Trade-offs
//
// If the last frame was acknowledged and later corrupted, it cannot be distinguished from a torn write. A truncation of the
// active segment is damage, with one exception. If any file but the first ends exactly between two frames, Open only logs a
// warning, because releases up to da2cdd2e could leave the same file without any loss (see isTruncated).
//
// A write that fails or times out stops the node and is never retried. After a failed fsync the kernel drops the
// unwritten data, so the next fsync would succeed without having written it. Only the creation of a segment in the
// background gets a second attempt, which writes a new file.
//
// All replicas share one log. With one log per replica (raft-wal, bolt), 16 replicas would need 16 fsyncs instead
// of one.
package wal
