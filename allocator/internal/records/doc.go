// Package records stores a shard's reservations and idempotent operations, and the receipts that remain after they
// are purged. Records are stored in pages, indexed by sequence number and by idempotency key, and scheduled for
// expiry and for purging.
//
// The package makes no business decisions, and refers to buckets and per-buyer counters only by number. The ledger
// reads and sets the fields of a record. This package manages the storage of a record's texts and additional lines,
// the indexes and the schedules.
//
// Only a page that was returned by Edit or Add may be modified. Any other page may be shared with a frozen copy of
// the table.
package records
