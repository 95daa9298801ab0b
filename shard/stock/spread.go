package stock

import (
	"time"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/shard/stock/rebalance"
)

// spreadTimeout bounds the proposals of a spread. What does not go through stays here, where pulls
// find it.
const spreadTimeout = 5 * time.Second

// spread sends other shards in use their part of what a command put into stock. It is a head start: a shard
// that gets no part pulls what it needs.
func (s *Stock) spread(command, result []byte) {
	sku, units := deposit(command, result)
	if units <= 0 {
		return
	}
	buckets := make([]rebalance.Bucket, s.InUse())
	if cut, _, ok := s.Levels.Cut(sku); ok && len(cut) == len(buckets) {
		buckets = rebalance.Buckets(cut)
	}
	for i := range buckets {
		buckets[i].Shard = allocator.ShardID(i)
	}
	var here allocator.BucketReport
	s.Replica.Read(func(st *allocator.State) { here = st.Level(sku) })
	if here.Policy.BackorderLimit > 0 { // else its anchor would sell ahead while the units lie elsewhere
		return
	}
	buckets[s.Shard].Available = here.Available
	deadline := time.Now().Add(spreadTimeout)
	for _, m := range rebalance.Spread(s.Shard, min(units, here.Available), buckets) {
		s.commit(nil, transferOf(sku, m), deadline, func(raftfsm.Completion) {})
	}
}

// transferOf is the command for a move, as far as one command reaches.
func transferOf(sku allocator.SKU, m rebalance.Move) []byte {
	out := allocator.TransferOut{SKU: sku, To: m.To, Quantity: min(m.Quantity, allocator.MaxQuantity)}
	return out.AppendTo(nil)
}

// deposit tells what a command put into stock, if it did.
func deposit(command, result []byte) (sku allocator.SKU, units allocator.Quantity) {
	if k := allocator.CommandKind(command); k != allocator.KindPutSKU && k != allocator.KindRestock {
		return "", 0
	}
	var res allocator.Result
	if allocator.DecodeResult(result, &res) != nil || res.Code != allocator.CodeOK || res.Replayed {
		return "", 0
	}
	cmd, err := allocator.DecodeCommand(command)
	if err != nil {
		return "", 0
	}
	switch cmd := cmd.(type) {
	case *allocator.PutSKU:
		if res.Created {
			return cmd.SKU, cmd.OnHand - cmd.Policy.SafetyStock
		}
	case *allocator.Restock:
		return cmd.SKU, cmd.Quantity
	}
	return "", 0
}
