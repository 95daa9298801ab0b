package waitqueue

import (
	"cmp"

	"stockade/allocator"
)

// Claim is the number of units that a queued request needs, and the log time at which the request was queued. Older
// claims have priority.
type Claim struct {
	QueuedAt allocator.Millis
	Units    allocator.Quantity
}

// MaxClaimsPerPull limits the claims of one pull. Further claims are merged into the last one, which takes the time of
// the youngest.
const MaxClaimsPerPull = 32

// addClaim appends a claim. It merges the claim into the last one if both have the same time or the list is full,
// and ignores a claim without units.
func addClaim(claims []Claim, c Claim) []Claim {
	switch n := len(claims); {
	case c.Units <= 0:
		return claims
	case n > 0 && (claims[n-1].QueuedAt == c.QueuedAt || n == MaxClaimsPerPull):
		claims[n-1].QueuedAt = c.QueuedAt
		claims[n-1].Units += c.Units
		return claims
	}
	return append(claims, c)
}

func totalUnits(claims []Claim) (units allocator.Quantity) {
	for _, c := range claims {
		units += c.Units
	}
	return units
}

// splitClaims splits claims into those for the first units and the rest. It divides a claim that spans the
// boundary.
func splitClaims(claims []Claim, units allocator.Quantity) (first, rest []Claim) {
	for i, c := range claims {
		if c.Units > units {
			first = addClaim(first, Claim{c.QueuedAt, units})
			return first, append([]Claim{{c.QueuedAt, c.Units - units}}, claims[i+1:]...)
		}
		first = append(first, c)
		units -= c.Units
	}
	return first, nil
}

// UnitsForClaims returns how many of a SKU's available units another shard gets for its claims. Units go to the oldest
// claims first, whether they are this shard's or the requester's. Ties go to the lower shard ID. free is the number of
// available units that this shard's own entries do not claim.
func (s *Scheduler) UnitsForClaims(
	sku allocator.SKU, available allocator.Quantity, requester allocator.ShardID, claims []Claim,
) (units, free allocator.Quantity) {
	own := s.localClaims(sku)
	free = max(0, available-totalUnits(own))
	for _, c := range claims {
		for len(own) > 0 && cmp.Or(cmp.Compare(own[0].QueuedAt, c.QueuedAt), cmp.Compare(s.home, requester)) < 0 {
			available -= own[0].Units
			own = own[1:]
		}
		granted := max(0, min(c.Units, available))
		units += granted
		available -= granted
	}
	return units, free
}

// localClaims returns the claims of this shard's entries on a SKU, in order of arrival. It includes proposed
// entries, and omits entries that the cluster has too few units for.
func (s *Scheduler) localClaims(sku allocator.SKU) (claims []Claim) {
	q := s.queues[sku]
	if q == nil {
		return nil
	}
	for _, e := range q.entries {
		if !e.removed && (e.proposed || e.isSatisfiable()) {
			claims = append(claims, Claim{e.QueuedAt, e.positionIn(q).need})
		}
	}
	return claims
}
