package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// A SKU with allocator.Policy.RequirePurchaseToken is protected. A command can add a line of such a SKU only with a
// token that admits to it. There are two exceptions:
//
//   - If a reservation was created with the token of a limit group, a change may add other SKUs of that group.
//   - An exchange within a limit group needs no token (exchange.go).

// maxPurchaseTokenClockSkew is the clock difference between routers and shards that is tolerated when checking that a
// purchase token was issued after its SKU was created. Deleting and recreating a SKU takes longer than this.
const maxPurchaseTokenClockSkew = allocator.Millis(1000)

// waivers lists the rules for new buyers that do not apply to a change or an exchange. The zero value waives nothing.
type waivers struct {
	groups  []allocator.LimitGroup // The SKUs of these limit groups need no purchase token.
	saleEnd bool                   // Those SKUs can also be taken after their sale has ended.
	buyer   bool                   // Those SKUs can also be taken without a buyer.

	// buyerForLimits lets any SKU be taken without a buyer if only its per-buyer limit requires one.
	buyerForLimits bool
}

func (w *waivers) waivesToken(policy *allocator.Policy) bool {
	return slices.Contains(w.groups, policy.LimitGroup)
}

func (w *waivers) waivesSaleEnd(policy *allocator.Policy) bool {
	return w.saleEnd && w.waivesToken(policy)
}

func (w *waivers) waivesBuyer(policy *allocator.Policy) bool {
	return w.buyer && w.waivesToken(policy) || w.buyerForLimits && !policy.BuyerRequired
}

// lacksPurchaseToken reports whether a line of a protected SKU needs a token that the command does not have.
func lacksPurchaseToken(cmd *allocator.Reserve, line *linePlan, policy *allocator.Policy) bool {
	if line.oldQuantity > 0 {
		return false
	}
	admitted := cmd.HasPurchaseToken || cmd.TokenScope.Admits(line.SKU, policy)
	return !admitted || cmd.KeyTime+maxPurchaseTokenClockSkew < policy.Incarnation
}

// usesGroupToken reports whether a new reservation gets records.FlagGroupToken. The record does not store the group,
// so no protected line may be outside of it.
func (s *persistentState) usesGroupToken(cmd *allocator.Reserve, lines []linePlan) (hasLineInGroup bool) {
	if cmd.TokenScope.LimitGroup[0] == 0 {
		return false
	}
	for i := range lines {
		switch policy := &s.stock.at(lines[i].bucket).policy; {
		case policy.LimitGroup == cmd.TokenScope.LimitGroup:
			hasLineInGroup = true
		case policy.RequirePurchaseToken:
			return false
		}
	}
	return hasLineInGroup
}

// groupsAdmittedByToken returns the limit groups from which a change may add SKUs without a token. These are the groups
// of the protected lines, if the reservation was created with a group token. A line counts even if an earlier change
// has emptied it.
func (s *persistentState) groupsAdmittedByToken(p *records.Page, r *records.Record) (groups []allocator.LimitGroup) {
	if r.Flags&records.FlagGroupToken == 0 {
		return nil
	}
	for i := range int(r.LineCount) {
		policy := &s.stock.at(p.Line(r, i).Bucket).policy
		if policy.RequirePurchaseToken && policy.LimitGroup[0] != 0 && !policy.Deleted && !slices.Contains(groups, policy.LimitGroup) {
			groups = append(groups, policy.LimitGroup)
		}
	}
	return groups
}
