package waitqueue

import (
	"cmp"

	"stockade/allocator"
)

// Claim is how many units an entry still lacks, and since when it has been parked.
type Claim struct {
	Parked allocator.Millis
	Units  allocator.Quantity
}

// MaxClaims bounds the claims of one pull. Beyond it the youngest are put
// together, as if all were as young as the last.
const MaxClaims = 32

// addClaim adds what the next entry lacks.
func addClaim(claims []Claim, c Claim) []Claim {
	switch n := len(claims); {
	case c.Units <= 0:
		return claims
	case n > 0 && (claims[n-1].Parked == c.Parked || n == MaxClaims):
		claims[n-1].Parked = c.Parked
		claims[n-1].Units += c.Units
		return claims
	}
	return append(claims, c)
}

// totalUnits adds claims up.
func totalUnits(claims []Claim) (units allocator.Quantity) {
	for _, c := range claims {
		units += c.Units
	}
	return units
}

// splitClaims splits claims after a number of units.
func splitClaims(claims []Claim, units allocator.Quantity) (first, rest []Claim) {
	for i, c := range claims {
		if c.Units > units {
			first = addClaim(first, Claim{c.Parked, units})
			return first, append([]Claim{{c.Parked, c.Units - units}}, claims[i+1:]...)
		}
		first = append(first, c)
		units -= c.Units
	}
	return first, nil
}

// Yield tells how many of the available units of a SKU another shard gets for its claims, and how many
// are left when this shard's own claims are served too. Units go to the oldest claims first, its own and
// the other's in one order.
func (s *Desk) Yield(sku allocator.SKU, available allocator.Quantity, requester allocator.ShardID, claims []Claim) (units, free allocator.Quantity) {
	own := s.localClaims(sku)
	free = max(0, available-totalUnits(own))
	for _, c := range claims {
		for len(own) > 0 && cmp.Or(cmp.Compare(own[0].Parked, c.Parked), cmp.Compare(s.home, requester)) < 0 {
			available -= own[0].Units
			own = own[1:]
		}
		granted := max(0, min(c.Units, available))
		units += granted
		available -= granted
	}
	return units, free
}

// localClaims is what this shard's own entries need of a SKU, those in the log included.
func (s *Desk) localClaims(sku allocator.SKU) (claims []Claim) {
	q := s.queues[sku]
	if q == nil {
		return nil
	}
	for _, e := range q.entries {
		if !e.removed && (e.proposed || e.isSatisfiable()) {
			claims = append(claims, Claim{e.Parked, e.positionIn(q).need})
		}
	}
	return claims
}
