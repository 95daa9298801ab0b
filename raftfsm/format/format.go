// Package format defines the format version of everything that nodes write to disk and send to each other: log
// entries and their commands, snapshots, backups, data directories and messages.
//
// One number covers all of these. A cluster uses one format at a time, and all written data records its format.
// Each release reads all formats up to the newest one that it knows, so nodes of two releases can work together.
// The cluster switches to a newer format some time after all its nodes know that format, and never switches back.
package format

import (
	"errors"
	"fmt"
)

// Version is the number of a format.
type Version uint8

// Newest is the newest format that this release knows. The formats introduced the following:
//
//	1, 2  Never released.
//	3     The first released format.
//	4     Receipts, which outlive the record of a sale until its return window ends.
//	      A separate entry kind for the start of a term. outcome.MemoryFull.
//	      SKU names that are not plain. Inactive shards, and splits.
//	5     Idempotency keys that are retained for the return window. Timestamps on stock movements.
//	      Pre-orders, which are filled in order. Setting units aside for the first waitlist entry.
//	      Exchanges. Limit groups. MaxReservationLifetime. Creating a SKU as paused. Stopping all sales.
//	6     The ledger's rules version, with the rules in ledger/rules.go. Bulk jobs in shard 0.
//	      Idempotency keys and a version of the sales state in the cluster configuration.
//	      Carts of up to 2,000 lines. Bundles in commands. Untracked SKUs. Negative stock. Canceled shipments.
//	7     The ledger rules that ledger/rules.go lists for this format.
//	      Token scopes in commands, and the resets of per-buyer counts in snapshots.
//	      The event history, with erasures in snapshots and backfill requests.
//	      The withdrawal of a waiting proposal, and outcome.Withdrawn.
//	      Stock reads between leaders as peernet frames.
//	8     Event snapshots that include the orders past the retention period. The ledger rules are those of format 7.
//	      A sales history with totals, and with more than 256 MiB.
//	      Searches by SKU alone that include receipts.
//	9     The ledger rules that ledger/rules.go lists for this format.
//	      Stock reads that include policies, for availability.
//	      Sellouts in the unit changes of the event history, and in the sales history.
//	      Changes of policies and missed demand in the sales history.
//	10    The ledger rules that ledger/rules.go lists for this format.
//	      A split that leaves some shards inactive.
//	      Draws in policies. Stock reads that include the draw and the length of the waitlist.
const Newest Version = 10

// OldestReleased is the oldest format that was released. Every release can read it, so a process uses it when it
// does not know its cluster's format.
const OldestReleased Version = 3

// These constants name the formats that introduced features. Code must not use such a feature until the cluster
// uses that format. See Newest for the features.
const (
	Version4  Version = 4
	Version5  Version = 5
	Version6  Version = 6
	Version7  Version = 7
	Version8  Version = 8
	Version9  Version = 9
	Version10 Version = 10
)

// ErrUnknown means that data is intact, but that this release does not know its format.
var ErrUnknown = errors.New("unknown format")

// CheckReadable returns an error that wraps ErrUnknown if a release that knows the formats up to newest cannot read
// format v.
func (v Version) CheckReadable(newest Version) error {
	switch {
	case v > newest:
		return fmt.Errorf("%w %d: the data was written by a newer version of Stockade, "+
			"and this version reads formats up to %d; upgrade this node", ErrUnknown, v, newest)
	case v == 0:
		return fmt.Errorf("%w 0", ErrUnknown)
	}
	return nil
}
