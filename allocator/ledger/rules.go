package ledger

import "stockade/allocator"

// The rules of format 6 differ from those of format 5 as follows:
//
//   - Counts and stock movements are compared in milliseconds, and a movement may precede its sale (movements.go).
//     Pending movements go to the anchor in batches (ship.go).
//   - Units whose status depends on the whole SKU go through the anchor (anchor_stock.go).
//   - Internal changes of a policy do not affect its public version (sku.go).
//   - A replay shows the current lines of a confirmed reservation (reserve_replay.go).
//   - TTL limits shorten a changed reservation (change.go) and an immediate offer (waitlist.go).
//   - A write-off releases the units that have not arrived (returns.go).
//   - A page of records is closed after one retention period (package records).
//   - A receipt keeps hashes of its reference and buyer ID (retention.go).
//   - An adjustment and the initial stock can create a shortfall (sku.go).
//   - A change and an exchange allow allocator.MaxLines lines (large_carts.go). The result for a large reservation is
//     replayed from its current state (idempotency.go).
//   - A command that takes units also validates the bundles that its lines came from (bundles.go).
//   - A SKU can be untracked (untracked.go).
//   - A shipment can be canceled (cancel_shipment.go).
//   - The ledger stores bulk jobs, and the data that guards their undo (bulkjobs.go, undo.go).

// The rules of format 7 differ from those of format 6 as follows:
//
//   - The running totals of a line and of a bucket are limited (totals.go).
//   - A return of shipped units succeeds even if the line's shipped total has wrapped around (legacy.go).
//   - A large surplus goes to the anchor in several messages (anchor_stock.go).
//   - A shipment by time can have an idempotency key (ship.go).
//   - The key of a return's restock survives the deletion of its SKU (idempotency.go). The restock is rejected if its
//     key may have been purged (sku.go).
//   - A command that takes units can be proposed only to obtain its rejection (reserve.go).
//   - A move can be limited to the units of allocations (move_stock.go).
//   - A repeated count that is dated in the future keeps the time of its first arrival (future_count.go).
//   - A purchase token can admit to some of the lines, or to a limit group (purchase_token.go).
//   - An exchange within a limit group can skip the token and the end of the sale (exchange.go).
//   - An offer obeys the current per-buyer limit (waitlist.go). A waitlist can be cleared (clear_waitlist.go).
//   - All buyers can be reset, and reservations from before a reset do not affect later counts (buyer_resets.go).

// The rules of format 9 differ from those of format 7 as follows:
//
//   - Unit changes have marks for sellouts, and include changes of the policy (unitchanges.go).
//   - An anchor keeps the time at which a removal emptied its bucket (sku.go).
//   - The results and events of a sale list its unshipped units (sale.go).

// The rules of format 10 differ from those of format 9 as follows:
//
//   - The limit on extending an offer counts from the offer, and not from the join (waitlist.go).
//   - A sale can open with a draw, in which each buyer has a turn (draw.go).
//   - A split can leave some shards inactive (split.go).

// The rules of format 12 differ from those of format 10 as follows:
//
//   - A per-buyer limit requires a buyer (reserve.go). An exchange within a limit group needs no buyer (exchange.go).
//   - A return of all shipped units, or the cancellation of all shipments, is rejected before the first shipment
//     (returns.go).
//   - A return that does not name its source cannot take shipped units (returns.go).
//   - A return of all unshipped units leaves the untracked lines sold while the buyer keeps shipped goods (returns.go).
//   - The shipment of a canceled order is rejected (ship.go).
//   - A pause, a resume and the reset of one buyer can have an idempotency key. A change of a policy can have a planned
//     version (sku.go).
//   - A shipment by time emits an event (ship.go).

// The rules of format 13 differ from those of format 12 as follows:
//
//   - A pause stores its time, and since when the SKU has sold nothing. Its result says whether it has paused the SKU (sku.go).
//   - A creation can require that the SKU is absent, and a replacement can leave an equal policy as it is (sku.go).
//   - A creation can be a count. The initial stock of any other SKU includes the earlier deliveries (initial_stock.go).
//   - A move can have a time (move_stock.go), and a restock a former key (adjust.go).
//   - A dated movement can be undone after a count (undo.go).
//   - A rejection for a per-buyer limit reports the totals of the limit group (buyer_limit_error.go).
//   - An order without a buyer can exchange limited units within their limits (exchange.go).
//   - A shipment or a return without a key is rejected if it could be a retry (keyless.go).
//   - A shard records that it ships single orders (ship.go), and logs the departures of committed units (departures.go).
//   - An order with unshipped units outlasts its return window (overdue.go).
//   - The number of an erasure's parts depends on the receipts, instead of their pages (erase.go).

// Rules returns the version of the rules by which the shard applies commands.
func (s *persistentState) Rules() allocator.RulesVersion { return s.rules }

// usesRules6 reports whether the rules of format 6 are in effect. Every rule that differs from format 5 must check it.
func (s *persistentState) usesRules6() bool { return s.rules >= allocator.Rules6 }

// usesRules7 reports whether the rules of format 7 are in effect. Every rule that differs from format 6 must check it.
func (s *persistentState) usesRules7() bool { return s.rules >= allocator.Rules7 }

// usesRules9 reports whether the rules of format 9 are in effect. Every rule that differs from format 7 must check it.
func (s *persistentState) usesRules9() bool { return s.rules >= allocator.Rules9 }

// usesRules10 reports whether the rules of format 10 are in effect. Every rule that differs from format 9 must check it.
func (s *persistentState) usesRules10() bool { return s.rules >= allocator.Rules10 }

// usesRules12 reports whether the rules of format 12 are in effect. Every rule that differs from format 10 must check it.
func (s *persistentState) usesRules12() bool { return s.rules >= allocator.Rules12 }

// usesRules13 reports whether the rules of format 13 are in effect. Every rule that differs from format 12 must check it.
func (s *persistentState) usesRules13() bool { return s.rules >= allocator.Rules13 }

// raiseRulesFor raises the rules version to the one that a command requires. Each version includes the earlier ones.
func (s *State) raiseRulesFor(c allocator.Command) {
	if requiresFormat5(c) {
		s.enableFormat5()
	}
	versioned, ok := c.(allocator.VersionedCommand)
	if !ok || versioned.RequiredRules() <= s.rules {
		return
	}
	s.rules = versioned.RequiredRules()
	s.enableFormat5()
}
