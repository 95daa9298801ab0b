package bench

import "stockade/router/api"

// Proof is the result of the stock verification at the end of a run, which compares the cluster's stock
// reconciliations with the responses that the driver received. Quantities are units, summed over all SKUs. For the
// crowd workload, OnHand and Sold count only the drop.
type Proof struct {
	OnHand   int64 `json:"on_hand"` // Units on hand at the end.
	Sold     int64 `json:"sold"`    // Units that are reserved or confirmed at the end.
	Oversold int64 `json:"over"`    // Units that were reserved beyond the stock on hand.
	Lost     int64 `json:"lost"`    // Acknowledged units that the cluster does not have.
	// Duplicates counts the reserved or confirmed units that no response accounts for, plus the retries that
	// returned a different reservation.
	Duplicates int64 `json:"duplicates"`
	// Stranded counts the available units of SKUs that rejected a request as sold out, although the request was
	// sent after the last units became available.
	Stranded        int64    `json:"stranded"`
	Unknown         int64    `json:"unknown"` // Units with an unknown outcome.
	AcceptedRetries int64    `json:"repeats"` // Accepted retries that tested idempotency.
	UnbalancedSKUs  []string `json:"unbalanced,omitempty"`
	FailureReason   string   `json:"failed,omitempty"` // Why the verification could not run.
}

// Holds reports whether the verification ran and found no discrepancy.
func (p *Proof) Holds() bool {
	return p.Oversold == 0 && p.Lost == 0 && p.Duplicates == 0 && p.Stranded == 0 && len(p.UnbalancedSKUs) == 0 && p.FailureReason == ""
}

// verifyAndAddSKU compares the driver's account of one SKU with its stock reconciliation, and adds the result to p.
func (p *Proof) verifyAndAddSKU(a *skuAccount, audit *api.Audit) {
	taken := audit.Reserved + audit.Committed
	acknowledged := a.acceptedUnits.Load() - a.releasedUnits.Load()
	unknownReserves, unknownFollowUps := a.unknownReserves.Load(), a.unknownFollowUps.Load()
	p.OnHand += audit.OnHand
	p.Sold += taken
	p.Oversold += max(0, taken-audit.OnHand, acknowledged-unknownFollowUps-audit.OnHand)
	p.Lost += max(0, acknowledged-unknownFollowUps-taken, a.confirmedUnits.Load()-audit.Committed)
	p.Duplicates += max(0, taken-acknowledged-unknownReserves)
	p.Unknown += unknownReserves + unknownFollowUps
	if a.soldOutAfterLastUnitsAdded() {
		p.Stranded += audit.Available
	}
	if !audit.Balanced {
		p.UnbalancedSKUs = append(p.UnbalancedSKUs, audit.SKU)
	}
}
