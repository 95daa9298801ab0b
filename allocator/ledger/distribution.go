package ledger

import "stockade/allocator"

// The anchor's leader uses these reads to distribute stock to other shards. See shard/leader/DESIGN.md.

// PeerBucketCountOfAnchoredSKUs returns the number of buckets in other shards to or from which this shard has
// transferred units of the SKUs that it anchors. The number never decreases, because buckets are never freed.
func (s *State) PeerBucketCountOfAnchoredSKUs() int { return s.stock.numAnchoredFlows }

// HasTransferredWith reports whether this shard has ever sent units of a SKU to a peer, or received any from it.
func (s *State) HasTransferredWith(sku allocator.SKU, peer allocator.ShardID) bool {
	bucketNo, known := s.stock.find(sku)
	if !known {
		return false
	}
	for next := s.stock.at(bucketNo).firstFlowRef; next != 0; {
		f := s.stock.flows.At(next - 1)
		if f.peer == peer {
			return true
		}
		next = f.nextRef
	}
	return false
}

// UnacknowledgedMessageCount returns the number of messages in the outbox for a shard.
func (s *State) UnacknowledgedMessageCount(to allocator.ShardID) int { return s.outboxes[to].len() }
