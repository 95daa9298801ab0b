package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
)

// A bundle has a policy but no stock. The router replaces it by its components, and lists it in the Bundles of the
// command. The ledger validates those bundles in the command that takes the units, so that a cart cannot bypass a pause,
// a sale window or a limit that applies by then. A reservation does not store its bundles.

// outranks reports whether a code is a rejection that takes precedence over the other code, which may be
// allocator.CodeOK.
func outranks(code, other allocator.Code) bool {
	return code != allocator.CodeOK && (other == allocator.CodeOK || code < other)
}

// validateBundles returns the rejection with the highest precedence among the bundles of a command, and the first
// bundle that has it. It returns allocator.CodeOK if all bundles are valid.
func (s *persistentState) validateBundles(
	cmd *allocator.Reserve, waived *waivers, now allocator.Millis,
) (firstCode allocator.Code, rejected linePlan) {
	for _, bundle := range cmd.Bundles {
		line := linePlan{Line: bundle}
		line.bucket, line.hasBucket = s.stock.find(bundle.SKU)
		code := s.validateLine(cmd, &line, waived, now)
		onlyLacksUnits := code == allocator.CodeSKUHasComponents || code == allocator.CodeInsufficientStock
		if !onlyLacksUnits && outranks(code, firstCode) {
			firstCode, rejected = code, line
		}
	}
	return firstCode, rejected
}

// addShortagesForUnknownBundles adds the bundles without a bucket in this shard to the result's shortages, so that the
// leader fetches their policies.
func (s *State) addShortagesForUnknownBundles(bundles []allocator.Line) {
	numLines := len(s.result.Shortages)
	for _, bundle := range bundles {
		if !s.HasBucket(bundle.SKU) {
			s.addShortageIfShort(&linePlan{Line: bundle})
		}
	}
	if len(s.result.Shortages) > numLines {
		slices.SortStableFunc(s.result.Shortages, func(a, b allocator.Shortage) int { return cmp.Compare(a.SKU, b.SKU) })
	}
}
