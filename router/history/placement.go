package history

import (
	"cmp"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"time"

	"stockade/shard/shardrpc"
)

// responseCountCopies is the number of nodes that store the response counts of a process. Reading them needs no quorum, so
// three copies survive two failures, as the unit counts of a shard with five replicas do.
const responseCountCopies = 3

// placement names the nodes that store the response counts of one process.
type placement struct {
	// source is the Key.Source of the rows, to which sendBatch may append a generation.
	//
	// Readers add up the rows of different sources, and choose the most complete copy within one source. If two sets
	// of nodes stored different parts of a minute under one source, readers would drop one part. The source therefore
	// identifies the targets as well as the process. A replacement counts as another target. If all nodes are
	// targets, the source identifies the connected ones.
	source string
	// targets receive the rows.
	targets []shardrpc.NodeID
	// spares are the other connected nodes, in order of preference. A spare receives the rows that a target failed to
	// acknowledge.
	spares []shardrpc.NodeID
}

// placeResponseCounts chooses the nodes that store the response counts of the process self. In a cluster of up to three
// nodes, these are all nodes. Otherwise, they are the first connected nodes on the ring, in distinct zones where
// possible.
//
// A node is always its own first target, so its response to a report includes the rows that it has just flushed.
func placeResponseCounts(self string, nodes map[shardrpc.NodeID]shardrpc.Node, zones, incarnations map[shardrpc.NodeID]string) placement {
	ids := slices.Sorted(maps.Keys(nodes))
	if len(ids) <= responseCountCopies {
		connected := slices.DeleteFunc(slices.Clone(ids), func(id shardrpc.NodeID) bool { return !isConnected(nodes[id]) })
		return placement{source: self + "@" + nodeSetFingerprint(connected, incarnations), targets: ids}
	}
	var connected, disconnected []shardrpc.NodeID
	for _, id := range nodeRingFrom(self, ids, zones) {
		if isConnected(nodes[id]) {
			connected = append(connected, id)
		} else {
			disconnected = append(disconnected, id)
		}
	}
	connected = distinctZonesFirst(connected, zones)
	targets := slices.Concat(connected, disconnected)[:responseCountCopies]
	return placement{
		source:  self + "@" + nodeSetFingerprint(targets, incarnations),
		targets: targets,
		spares:  connected[min(responseCountCopies, len(connected)):],
	}
}

// nodeRingFrom orders the sorted IDs so that the zones alternate, which spreads the rows evenly over the nodes. The
// result starts at self. For a standalone router, it starts at a node that depends on the router's name.
func nodeRingFrom(self string, ids []shardrpc.NodeID, zones map[shardrpc.NodeID]string) []shardrpc.NodeID {
	rank := rankInZone(ids, zones)
	ring := slices.Clone(ids)
	slices.SortFunc(ring, func(a, b shardrpc.NodeID) int {
		return cmp.Or(cmp.Compare(rank[a], rank[b]), cmp.Compare(zones[a], zones[b]))
	})
	start := slices.Index(ring, shardrpc.NodeID(self))
	if start < 0 {
		start = int(hashOf(self) % uint32(len(ring)))
	}
	return slices.Concat(ring[start:], ring[:start])
}

// distinctZonesFirst reorders the IDs in place: the first node of each zone, then the second of each zone, and so on.
func distinctZonesFirst(ids []shardrpc.NodeID, zones map[shardrpc.NodeID]string) []shardrpc.NodeID {
	rank := rankInZone(ids, zones)
	slices.SortStableFunc(ids, func(a, b shardrpc.NodeID) int { return cmp.Compare(rank[a], rank[b]) })
	return ids
}

// rankInZone returns, for each node, how many nodes of the same zone precede it in ids.
func rankInZone(ids []shardrpc.NodeID, zones map[shardrpc.NodeID]string) map[shardrpc.NodeID]int {
	rank := make(map[shardrpc.NodeID]int, len(ids))
	seen := make(map[string]int)
	for _, id := range ids {
		rank[id] = seen[zones[id]]
		seen[zones[id]]++
	}
	return rank
}

// isConnected reports whether this process has a connection to the node. The local node needs none.
func isConnected(node shardrpc.Node) bool { return disconnectedSince(node).IsZero() }

// disconnectedSince returns the zero time if the node is connected.
func disconnectedSince(node shardrpc.Node) time.Time {
	if remote, ok := node.(interface{ DisconnectedSince() time.Time }); ok {
		return remote.DisconnectedSince()
	}
	return time.Time{}
}

// nodeSetFingerprint returns a short name for a set of nodes. It is short because it is part of every key in the
// database.
func nodeSetFingerprint(ids []shardrpc.NodeID, incarnations map[shardrpc.NodeID]string) string {
	var names []byte
	for _, id := range slices.Sorted(slices.Values(ids)) {
		names = append(names, id...)
		names = append(names, 0)
		names = append(names, incarnations[id]...)
	}
	return strconv.FormatUint(uint64(hashOf(string(names))), 36)
}

func hashOf(text string) uint32 {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(text)) // Writing to a hash never fails.
	return hash.Sum32()
}
