// Package leader implements the work of a shard's leader that makes the buckets of a SKU behave as one stock.
//
// Every replica has a Frontend, through which proposals enter the shard. While the replica leads, the Frontend:
//
//   - splits a proposal into its commands, and submits them together (proposal.go);
//   - gives concurrent attempts of one reservation the same response (frontend.go);
//   - rejects or queues a reservation without a log entry if its outcome is already clear (admission.go);
//   - rejects requests whose sale is not open, also without a log entry (closed_sale.go);
//   - asks anchors whether SKUs that have no bucket in this shard exist (existence.go);
//   - queues requests that lack units (waitqueues.go), and pulls units for them from other shards (puller.go);
//   - reads the stock of all shards for those requests and for its background work (stockreads.go);
//   - rejects requests that are out of stock (rejection.go);
//   - distributes the stock of SKUs that are likely to sell to the other shards (distribution.go);
//   - returns unused units of SKUs that keep their stock at the anchor (anchor_return.go);
//   - delivers the shard's outbox to the other shards (outbox_sender.go);
//   - records when a SKU runs low, sells out or is back in stock (stock_alerts.go);
//   - moves the units of a temporary allocation back when it is due (allocation_return.go).
//
// The decisions are made by two pure subpackages. Package waitqueue schedules queued requests and sizes transfers.
// Package outbox decides which messages to send and when to retry. This package performs their I/O.
//
// Nothing in this package sells units: only an applied log entry does. DESIGN.md explains when a request may be
// rejected, and what a rejection guarantees.
package leader
