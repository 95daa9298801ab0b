package missing

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"stockade/allocator"
	"stockade/raftfsm/events"
)

const (
	snapshotIDPrefix = "present-"
	// endOfEntry is the number that a snapshot has within its log entry, because it includes all events of the entry.
	endOfEntry = math.MaxUint32
)

// EventID is the ID of an event, whose text the event stream defines.
type EventID struct {
	Cluster    uint32 // See router.ClusterChecksumOf.
	Shard      allocator.ShardID
	Position   events.Position
	IsSnapshot bool
}

// String returns the ID as the event stream writes it.
func (id EventID) String() string {
	text := fmt.Sprintf("%08x-%d-%d-%d", id.Cluster, id.Shard, id.Position.Index, id.Position.NumberInEntry)
	if id.IsSnapshot {
		return snapshotIDPrefix + text
	}
	return text
}

// parseEventID returns false if text is not the ID of an event.
func parseEventID(text string) (id EventID, ok bool) {
	text, id.IsSnapshot = strings.CutPrefix(text, snapshotIDPrefix)
	parts := strings.SplitN(text, "-", 5)
	isReceiptInSnapshot := id.IsSnapshot && len(parts) == 5
	if len(parts) != 4 && !isReceiptInSnapshot || len(parts[0]) != 8 {
		return id, false
	}
	cluster, clusterErr := strconv.ParseUint(parts[0], 16, 32)
	shard, shardErr := strconv.ParseUint(parts[1], 10, 16)
	index, indexErr := strconv.ParseUint(parts[2], 10, 64)
	number, numberErr := strconv.ParseUint(parts[3], 10, 32)
	id.Cluster = uint32(cluster)
	id.Shard = allocator.ShardID(shard)
	id.Position = events.Position{Index: index, NumberInEntry: uint32(number)}
	return id, clusterErr == nil && shardErr == nil && indexErr == nil && numberErr == nil
}

// statePosition returns a position by which the states in the events of one shard can be ordered.
func (id EventID) statePosition() events.Position {
	if id.IsSnapshot {
		return events.Position{Index: id.Position.Index, NumberInEntry: endOfEntry}
	}
	return id.Position
}
