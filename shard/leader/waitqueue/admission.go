package waitqueue

import (
	"cmp"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// This file holds the decisions that a leader makes without a log entry: which requests wait, which are rejected at
// once, and how many units another shard gets for a pull.

// Decision says what the leader does with a new reservation.
type Decision uint8

// These are the possible decisions.
const (
	// DecisionPropose sends the reservation to the log. Either the units are available, or the log has a different
	// result, such as a replay.
	DecisionPropose Decision = iota
	// DecisionEnqueue queues the reservation, unless TryPassQueues allows it to pass. The units are available, but
	// earlier requests may need them.
	DecisionEnqueue
	// DecisionShortage means that this shard has too few units. The reservation is rejected if all shards
	// together have too few and the request is not willing to wait. Otherwise it is queued.
	DecisionShortage
	// DecisionAskAnchor means that a SKU has no bucket in this shard. Only its anchor knows whether the SKU exists.
	DecisionAskAnchor
)

// Decide returns the decision for a new reservation. outcome is the result that the reservation would have if it
// were applied now. hasQueue says whether one of its SKUs has a wait queue.
func Decide(outcome ledger.Prediction, hasQueue bool) Decision {
	switch {
	case outcome.KeySeen: // The key was used before, and only the log can replay its result.
		return DecisionPropose
	case outcome.Code == allocator.CodeInsufficientStock:
		return DecisionShortage
	case outcome.Code == allocator.CodeOK && hasQueue:
		return DecisionEnqueue
	case outcome.Code == allocator.CodeNoBucket, outcome.Code == allocator.CodeSKUNotFound:
		return DecisionAskAnchor
	}
	return DecisionPropose
}

// CanRejectWithoutLog reports whether a queued request can be rejected as out of stock without a log entry. That is
// the case for a reservation with an unused key whose predicted outcome shows no other problem.
//
// Other commands (isReserve is false) have no prediction and must go through the log. For example, another attempt
// of a late confirmation may have succeeded in the meantime.
func CanRejectWithoutLog(outcome ledger.Prediction, isReserve bool) bool {
	if !isReserve || outcome.KeySeen {
		return false
	}
	code := outcome.Code
	return code == allocator.CodeInsufficientStock || code == allocator.CodeNoBucket || code == allocator.CodeSKUNotFound
}

// NeedsAfterShortage returns the units that a command must wait for after the log has found too few. It also
// reports whether one of the SKUs has no bucket in this shard, so that its policy could not be checked.
//
// A reservation, a late confirmation, an exchange and a change need all their lines, not only the lines that are
// short now. All attempts of such a command therefore wait in the same queues, and an earlier attempt cannot be
// served after a later one was rejected.
func NeedsAfterShortage(command []byte, result *allocator.Result) (needs []Need, policyUnchecked bool) {
	for _, s := range result.Shortages {
		needs = append(needs, Need{s.SKU, s.Requested})
		policyUnchecked = policyUnchecked || !s.HasBucket
	}
	if lines, bundles := linesTakenBy(command, result); len(lines)+len(bundles) > 0 {
		needs = NeedsOfCart(lines, bundles)
	}
	return needs, policyUnchecked
}

// linesTakenBy returns the lines that a command takes atomically, and the bundles that it checks. It returns nil for
// other commands, which concern a single SKU.
func linesTakenBy(command []byte, result *allocator.Result) (lines, bundles []allocator.Line) {
	cmd, err := allocator.DecodeCommand(command)
	if err != nil {
		return nil, nil
	}
	switch cmd := cmd.(type) {
	case *allocator.Reserve:
		return cmd.Lines, cmd.Bundles
	case *allocator.ReenterOrder:
		return cmd.Lines, nil
	case *allocator.Exchange:
		return cmd.Lines, cmd.Bundles
	case *allocator.Change:
		return addedLines(cmd.Lines, result.Reservation.Lines), cmd.Bundles
	case *allocator.Confirm:
		if len(cmd.Lines) > 0 {
			return cmd.Lines, nil
		}
		return result.Reservation.Lines, nil
	}
	return nil, nil
}

// addedLines returns the units that a change requests beyond those that the reservation currently has.
func addedLines(requested, current []allocator.Line) (added []allocator.Line) {
	reserved := make(map[allocator.SKU]allocator.Quantity, len(current))
	for _, l := range current {
		reserved[l.SKU] += l.Quantity
	}
	for _, l := range requested {
		l.Quantity -= reserved[l.SKU]
		if l.Quantity > 0 {
			added = append(added, l)
		}
	}
	return added
}

// NeedsOfCart converts the lines of a cart, and the bundles that they were expanded from, to needs. The need of a
// bundle is met as soon as this shard has the bundle's policy. bundles must be sorted by SKU.
func NeedsOfCart(lines, bundles []allocator.Line) []Need {
	compareSKU := func(l allocator.Line, sku allocator.SKU) int { return cmp.Compare(l.SKU, sku) }
	needs := make([]Need, 0, len(lines)+len(bundles))
	for _, line := range lines {
		// A line can name a bundle that the router has not expanded yet.
		if _, isListedBundle := slices.BinarySearchFunc(bundles, line.SKU, compareSKU); !isListedBundle {
			needs = append(needs, Need(line))
		}
	}
	for _, bundle := range bundles {
		needs = append(needs, Need(bundle))
	}
	return needs
}

// PullRequest is another shard's request for units of a SKU.
type PullRequest struct {
	SKU       allocator.SKU
	Requester allocator.ShardID
	// The requester has no bucket of the SKU, and needs one even if it gets no units.
	OpenBucket bool
	Claims     []Claim
	ArrivedAt  time.Time // on the caller's clock
}

// UnitsToGrant decides how many units another shard gets for a pull. It returns false if there is nothing to send, not
// even an empty bucket. The shard gets what its claims need and a part of the unclaimed units, so that its next
// reservations need no pull. A SKU that keeps its stock at the anchor gets only what the claims need.
func (s *Scheduler) UnitsToGrant(pull PullRequest) (units allocator.Quantity, ok bool) {
	bucket := s.local.BriefBucketReport(pull.SKU)
	units, free := s.UnitsForClaims(pull.SKU, bucket.Available, pull.Requester, pull.Claims)
	if units > free {
		s.yieldToOlderClaim(pull.SKU, pull.Claims[0], pull.ArrivedAt)
	}
	if unclaimed := free - units; units > 0 && unclaimed > 0 && !bucket.Policy.KeepsStockAtAnchor() {
		units += extraGrant(&bucket, unclaimed)
	}
	return min(units, allocator.MaxQuantity), bucket.HasBucket && (units > 0 || pull.OpenBucket)
}

// extraGrant returns how many of a bucket's unclaimed units are added to a pull. The grant is proportional, so the
// number of pulls grows only with the logarithm of the stock.
//
// The anchor serves all shards, so it adds half of an equal share, rounded to the nearest unit. Another shard is
// asked only after the anchor has run out, and adds half of its units.
func extraGrant(bucket *allocator.BucketReport, unclaimed allocator.Quantity) allocator.Quantity {
	if !bucket.IsAnchor {
		return unclaimed / 2
	}
	shards := allocator.Quantity(max(bucket.ActiveShards, 2)) // The replica may not have applied a cluster split yet.
	return (unclaimed + shards) / (2 * shards)
}
