package waitqueue

import (
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// What a leader decides before the log: which requests wait, which are refused at once, and how much of
// what another shard pulls is given. None of it costs a log entry.

// Course is what becomes of a reservation that has come in.
type Course uint8

// The courses.
const (
	// ToLog: there are units, or the log has another answer, such as the first one to its key.
	ToLog Course = iota
	// ToLine: there are units, and others who came before.
	ToLine
	// Short: there are too few here. It is refused when SoldOut says so and it is not willing to wait;
	// else it joins the line.
	Short
	// ToAnchor: some SKU has no bucket here, and its anchor knows whether it exists.
	ToAnchor
)

// Receive tells the course of a reservation by what the log would answer now, and whether there is a
// line for a SKU of it.
func Receive(outcome ledger.Outlook, hasQueue bool) Course {
	switch {
	case outcome.Seen: // only the log has the first answer
		return ToLog
	case outcome.Code == allocator.CodeInsufficientStock:
		return Short
	case outcome.Code == allocator.CodeOK && hasQueue:
		return ToLine
	case outcome.Code == allocator.CodeSKUUnknown, outcome.Code == allocator.CodeSKUNotFound:
		return ToAnchor
	}
	return ToLog
}

// OnlyShort reports whether a parked request can be refused for lack of units without asking the log,
// which would answer o now. That is so for a reservation whose key is new and against which nothing
// else speaks. For other commands (reserve is false) there is no such preview: another attempt of a
// late confirmation, say, may have succeeded meanwhile, and only the log knows.
func OnlyShort(outcome ledger.Outlook, isReserve bool) bool {
	return isReserve && !outcome.Seen &&
		(outcome.Code == allocator.CodeInsufficientStock || outcome.Code == allocator.CodeSKUUnknown || outcome.Code == allocator.CodeSKUNotFound)
}

// Needs tells what a command waits for that the log found short, and whether some SKU has no bucket
// here. A reservation, a late confirmation, which takes its units again, and a change need all their lines and
// not only what is short now. So all its attempts stand in the same lines, and none is served after a later
// one was refused.
func Needs(command []byte, result *allocator.Result) (needs []Need, policyUnchecked bool) {
	for _, s := range result.Shortages {
		needs = append(needs, Need{s.SKU, s.Requested})
		policyUnchecked = policyUnchecked || !s.Known
	}
	if lines := linesTakenBy(command, result); len(lines) > 0 {
		needs = NeedsFor(lines)
	}
	return needs, policyUnchecked
}

// linesTakenBy is what a command takes together; nil: it is about one SKU.
func linesTakenBy(command []byte, result *allocator.Result) []allocator.Line {
	cmd, err := allocator.DecodeCommand(command)
	if err != nil {
		return nil
	}
	switch cmd := cmd.(type) {
	case *allocator.Reserve:
		return cmd.Lines
	case *allocator.Exchange:
		return cmd.Lines
	case *allocator.Change:
		return addedLines(cmd.Lines, result.Reservation.Lines)
	case *allocator.Confirm:
		if len(cmd.Lines) > 0 {
			return cmd.Lines
		}
		return result.Reservation.Lines
	}
	return nil
}

// addedLines is what a change takes beyond what its reservation holds.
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

// NeedsFor is what a reservation needs.
func NeedsFor(lines []allocator.Line) []Need {
	needs := make([]Need, len(lines))
	for i, l := range lines {
		needs[i] = Need(l)
	}
	return needs
}

// Levels is what a shard knows of all shards without asking.
type Levels interface {
	// Cut gives the levels of all shards, if all are known, and the time up to which they are
	// complete.
	Cut(sku allocator.SKU) (cut allocator.Cut, asOf time.Time, ok bool)
	// SoldOut reports whether fresh levels prove that there are fewer units for sale or on their way, in
	// all shards together.
	SoldOut(sku allocator.SKU, units allocator.Quantity) bool
}

// SoldOut finds a line of a reservation for which there are too few units in all shards together, and
// tells how many there are, fewer than it asks for. applied is how many commands the home had applied
// when it saw that the reservation is short.
func SoldOut(l Levels, lines []allocator.Line, home allocator.ShardID, applied uint64) (short allocator.Line, available allocator.Quantity, ok bool) {
	for _, line := range lines {
		if !l.SoldOut(line.SKU, line.Quantity) {
			continue
		}
		cut, _, known := l.Cut(line.SKU)
		if !known || !Current(cut, home, applied) {
			return short, 0, false
		}
		return line, min(cut.Units(), line.Quantity-1), true
	}
	return short, 0, false
}

// Current reports whether a home that has applied a number of commands is at least as new as the levels'
// report of it. If not, another node leads the shard by now, and a key that looks new here may have been
// used there: its request must not be refused.
func Current(cut allocator.Cut, home allocator.ShardID, applied uint64) bool {
	own := cut.Of(home)
	return own != nil && own.Applied <= applied
}

// Asked is what another shard asks for.
type Asked struct {
	SKU    allocator.SKU
	By     allocator.ShardID
	Open   bool // it has no bucket of the SKU, and needs one
	Claims []Claim
}

// Give decides how many units another shard gets for a pull. It returns false if there is nothing to send, not even
// an empty bucket. The shard gets what its claims need and a part of the unclaimed units, so that its next
// reservations need no pull. A SKU that keeps its stock at the anchor gets only what the claims need.
func (s *Desk) Give(pull Asked) (units allocator.Quantity, ok bool) {
	bucket := s.local.Level(pull.SKU)
	units, free := s.Yield(pull.SKU, bucket.Available, pull.By, pull.Claims)
	if unclaimed := free - units; units > 0 && unclaimed > 0 && !bucket.Policy.KeepsStockAtAnchor() {
		units += extraGrant(&bucket, unclaimed)
	}
	return min(units, allocator.MaxQuantity), bucket.Known && (units > 0 || pull.Open)
}

// extraGrant returns how many of a bucket's unclaimed units are added to a pull. The grant is proportional, so the
// number of pulls grows only with the logarithm of the stock.
//
// The anchor serves all shards, so it adds half of an equal share, rounded to the nearest unit. Another shard is
// asked only after the anchor has run out, and adds half of its units.
func extraGrant(bucket *allocator.BucketReport, unclaimed allocator.Quantity) allocator.Quantity {
	if !bucket.Anchor {
		return unclaimed / 2
	}
	shards := allocator.Quantity(max(bucket.Shards, 2)) // The replica may not have applied a cluster split yet.
	return (unclaimed + shards) / (2 * shards)
}
