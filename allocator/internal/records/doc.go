// Package records keeps the reservations and keyed operations of a shard, and the receipts that remain of them: in pages, found by id
// or key, and queued for their expiry and the end of their retention.
//
// It decides nothing, and knows SKUs and buyers' counters only by their numbers. The ledger reads and sets what a record says; where
// its texts and further lines lie, the indexes and the queues are this package's. Only a page from Edit or Add may be written: others
// may be shared with a frozen copy.
package records
