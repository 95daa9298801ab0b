package ledger

import "stockade/allocator"

// explainBuyerLimit sets the quantities of a rejection for the per-buyer limit. Requested is the command's total for the
// limit group of the rejected line. Available is the part of that total that the limit allows, so the command's other
// lines never count as earlier purchases. lineAt returns a line, and the units that the buyer would gain from it.
//
// It does nothing for other rejections, and under older rules, which report only the rejected line.
func (s *State) explainBuyerLimit(
	buyer *allocator.BuyerHash, rejected *linePlan, numLines int, lineAt func(i int) (*linePlan, allocator.Quantity),
) {
	result := &s.result
	if result.Code != allocator.CodeBuyerLimitExceeded || !s.usesRules13() || s.reassignedToOtherHome(&allocator.Key{}, buyer) {
		return
	}
	group := s.limitGroupOf(rejected)
	var requested, replacements allocator.Quantity
	for i := range numLines {
		line, gained := lineAt(i)
		if line == rejected || group != nil && line.hasBucket && s.stock.isInGroup(line.bucket, group) {
			requested += gained
			replacements += line.replacementUnits
		}
	}
	excess := s.unitsCountedAfter(rejected) - result.Limit
	result.Requested = requested
	result.Available = max(replacements, requested-excess) // Replacements do not count against the limit.
}
