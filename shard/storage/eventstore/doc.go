// Package eventstore keeps the event history of a node's replicas in segment files.
//
// A History belongs to one replica. Its goroutine copies events from the replica's events.Log, called the buffer, to
// the files. A Store belongs to the node, and deletes the oldest segments of all histories.
//
// Sales take priority. A failed or slow disk operation never stops the node or delays a command. The entries that
// were not stored, or were evicted for lack of disk space, form a hole. History.Backfill fills it with the events of
// another replica.
//
// # Files
//
//	N.open                           A segment that is being written. N numbers the segments of a replica.
//	N_FIRST-NEXT_OLDEST-NEWEST.seg   A sealed segment, with its range of log entries and the times of its blocks.
//	INDEX.expired                    An empty file. The events before this index have expired.
//	rewrite.tmp                      The new content of a segment, until it replaces the segment.
//
// Startup reads only the content of open segments, of which a crash normally leaves one or two. A sealed segment is
// verified when a reader first needs it. Segments overlap after a corrupt block has been backfilled.
//
// A segment is a sequence of blocks, each of which covers the log entries that follow the previous block. Entries
// without events are covered too, so that a quiet period differs from a hole. All integers are little-endian.
//
//	0   magic     "EVH"
//	3   format    1 byte, the format version
//	4   length    4 bytes, the length of the payload
//	8   first     8 bytes, the index of the first covered entry
//	16  next      8 bytes, the index after the last covered entry
//	24  time      8 bytes, Unix milliseconds
//	32  checksum  4 bytes, the CRC-32C of the payload
//	36  checksum  4 bytes, the CRC-32C of the preceding bytes of the header
//	40  payload   the entries as events.AppendEntry encodes them, compressed with S2
//
// # Durability
//
// Blocks are written without an fsync, because replaying the Raft log emits their events again. That ends with the
// next Raft snapshot, so the replica calls History.Sync before it completes a snapshot.
package eventstore
