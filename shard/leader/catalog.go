package leader

import (
	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/shard/shardrpc"
)

// checkCatalogGrowth returns the reason to reject a command that would grow the catalog of a shard whose memory is
// nearly full. It returns ReasonNone if the command may be proposed.
func (f *Frontend) checkCatalogGrowth(encoded []byte) shardrpc.Reason {
	if allocator.CommandKind(encoded) != allocator.KindPutSKU {
		return shardrpc.ReasonNone
	}
	reason := f.Replica.CatalogRejection()
	if reason == shardrpc.ReasonNone {
		return shardrpc.ReasonNone
	}
	command, err := allocator.DecodeCommand(encoded)
	if err != nil {
		return shardrpc.ReasonNone // The proposer rejects an invalid command.
	}
	grows := false
	f.Replica.Read(func(s *ledger.State) { grows = growsCatalog(s, command.(*allocator.PutSKU)) })
	if !grows {
		return shardrpc.ReasonNone
	}
	return reason
}

// growsCatalog reports whether a command would create a SKU or lengthen its metadata. A policy has a fixed size.
func growsCatalog(s *ledger.State, put *allocator.PutSKU) bool {
	if !s.HasBucket(put.SKU) {
		return put.HasOnHand || put.Policy.IsBundle || put.Policy.Untracked
	}
	replacesPolicy := !put.HasOnHand && !put.IfNoneMatch
	return replacesPolicy && len(put.Metadata) > len(s.Metadata(put.SKU))
}
