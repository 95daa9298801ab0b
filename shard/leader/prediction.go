package leader

import (
	"sync"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// lowStockUnits is the level below which the next reservations may find a bucket empty.
const lowStockUnits = 32

// prediction is the outcome that a reservation or a new waitlist entry would have if it were applied now.
type prediction struct {
	outcome               ledger.Prediction
	logTime               allocator.Millis
	appliedCommands       uint64        // the number of commands that the state had applied
	firstSKUWithoutBucket allocator.SKU // the first SKU or bundle that has no bucket in this shard
}

// predictor decodes a command and predicts its outcome. Every rejection needs one, so predictors are reused, together
// with the callback that reads the state. A predictor is not safe for concurrent use.
type predictor struct {
	ledger.Preview

	readState func(*ledger.State) // predictFrom, which takes its arguments from the following fields
	demand    *demandTracker
	predicted prediction
}

var predictorPool = sync.Pool{New: func() any {
	p := new(predictor)
	p.readState = p.predictFrom
	return p
}}

// predict computes the outcome of the decoded command from a replica's applied state. It also records in demand which
// of the command's SKUs are likely to be rejected.
func (p *predictor) predict(replica Replica, demand *demandTracker) prediction {
	p.demand = demand
	p.predicted = prediction{logTime: replica.Now()}
	replica.Read(p.readState)
	return p.predicted
}

func (p *predictor) predictFrom(s *ledger.State) {
	predicted := &p.predicted
	predicted.outcome = p.Predict(s, predicted.logTime)
	if isTurnAfterSale(s, predicted.outcome.ClosedSKU, predicted.outcome.Turn) {
		predicted.outcome.Turn = 0
	}
	predicted.appliedCommands = s.AppliedCommands()
	for _, line := range p.Lines() {
		if available, policy := s.AvailableAndPolicy(line.SKU); policy != nil {
			p.demand.recordBucket(line.SKU, isRejectionLikely(policy, available-line.Quantity, predicted.logTime))
		} else if predicted.firstSKUWithoutBucket == "" {
			predicted.firstSKUWithoutBucket = line.SKU.Clone()
		}
	}
	for _, bundle := range p.Bundles() {
		if predicted.firstSKUWithoutBucket == "" && !s.HasBucket(bundle.SKU) {
			predicted.firstSKUWithoutBucket = bundle.SKU.Clone()
		}
	}
}

// isRejectionLikely reports whether the next requests for a SKU may find too few units in this shard, or a sale that is
// not open for their buyers.
func isRejectionLikely(policy *allocator.Policy, unitsLeft allocator.Quantity, now allocator.Millis) bool {
	isLow := unitsLeft < lowStockUnits && !policy.Untracked
	return isLow || now < policy.OpensForAll() || policy.HasSaleEnded(now)
}
