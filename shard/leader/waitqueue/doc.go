// Package waitqueue decides about requests that their home shard can't serve from its own buckets: in which
// order they are served, which units to pull from other shards for them, when to refuse, and how many
// units another shard may take.
//
// A request that is short of units is parked. Each SKU has a line, in order of arrival; a cart stands in
// the lines of all its SKUs. Whoever comes while there is a line joins it, so nobody overtakes. The desk
// allots the known units of a SKU to its line from the front: first those that are here, then those of
// other shards. The SKU's anchor is asked for units before anything is known of the others. A request whose
// units are all here is proposed; one whose units are elsewhere has them pulled; one for which there are
// not enough in all shards together is refused. A request that is willing to wait for units to come back
// stays instead, and keeps nothing from those behind it.
//
// Two shards that each hold what the other needs must not swap units for ever. The rule is wound-wait
// (Rosenkrantz, Stearns and Lewis, 1978, for locks of distributed transactions): a shard keeps the units
// that its own older requests need and yields the others, so the oldest request of the whole cluster
// always gets what there is. Ages are log times; ties go to the lower shard number.
//
// The package is a step machine: events go in, actions come out as data. It reads no clock, starts no
// goroutine and does no I/O, so it can be simulated. Nothing here sells anything: the log decides every
// sale. But a refusal is final, so it needs a complete and consistent picture of all shards.
package waitqueue
