package ledger

import "stockade/allocator"

// validateLine enforces a buyer's turn in a draw for every unit that a command takes. This file has the remaining rules.

// awaitedTurn returns the buyer's turn if the SKU has a draw and the turn is later than now. Otherwise it returns zero.
func awaitedTurn(policy *allocator.Policy, buyer *allocator.BuyerHash, now allocator.Millis) allocator.Millis {
	if turn := policy.OpensFor(buyer); policy.DrawLength != 0 && now < turn {
		return turn
	}
	return 0
}

// passesUnitsAheadOfTurn reports whether a change would give the units of a line to a buyer whose turn has not come. One
// buyer with an early turn could otherwise reserve for any number of others.
func (s *persistentState) passesUnitsAheadOfTurn(plan *changePlan, l *changeLine) bool {
	return plan.changesBuyer && awaitedTurn(&s.stock.at(l.bucket).policy, &plan.asReserve.Buyer, s.clock.now) != 0
}
