// Package leader is what a shard's leader does for units beside committing commands, so that the
// buckets of a SKU behave as one stock.
//
// Proposals come in through a Stock, which every replica has; it works while the replica leads.
//
//   - attempts of the same reservation share one answer (stock.go);
//   - before the log, a reservation is refused, or let wait, when the outcome is clear already
//     (admission.go). Whether a SKU without a bucket here exists its anchor tells (anchors.go);
//   - who comes up short waits in line (lines.go) while units are pulled from other shards
//     (puller.go);
//   - the stock of SKUs that are likely to sell is distributed to the other shards (distribution.go);
//   - unused units of SKUs that keep their stock at the anchor go back there (anchor_return.go);
//   - what is to go to other shards is delivered until they have it (courier.go);
//   - events tell when a SKU runs low, runs out, and is back (supply.go);
//   - what was put aside for another SKU goes back when it is time (loans.go).
//
// The packages below decide, and are pure: line about requests and how many units move for them, delivery about what to send
// again. This one does it. Nothing here sells anything: the log decides every sale. DESIGN.md says when a request may be refused,
// and what a refusal settles.
package leader
