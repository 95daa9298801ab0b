// Package waitqueue schedules the requests that their home shard cannot serve from its own buckets. It decides in
// which order they are served, which units to pull from other shards (donors), when to reject a request, and how
// many units to grant when another shard pulls.
//
// A new reservation that lacks units first waits for a read of all shards (screening.go and rounds.go), and is rejected
// if they have too few. Otherwise it joins the wait queues.
//
// Each SKU has a wait queue in order of arrival. A waiting request is called an entry, and a cart has a position in
// the queue of each of its SKUs. A new request joins an existing queue unless this shard has enough units for all, so
// it cannot take the units of a queued one. The Scheduler assigns the known units of a SKU from the front of the queue,
// first those in this shard and then those in other shards. Each entry then has one of these outcomes:
//   - If all its units are in this shard, it is proposed.
//   - If some of its units are in other shards, they are pulled.
//   - If all shards together have too few units, it is rejected.
//   - If only shards that are down may have its units, it waits for them or fails at once (down_shards.go).
//   - If there are too few units but the entry is willing to wait for stock (a long wait), it stays in the queue.
//     It withholds no units from the entries behind it.
//
// Two shards that each have units that the other needs must not swap them forever. The package prevents that with
// wound-wait (Rosenkrantz, Stearns and Lewis, 1978, for locks in distributed transactions). A shard keeps the units
// that its own older requests need and grants the others, so the oldest request in the cluster always gets the
// units that exist. Ages are compared in log time, and ties go to the lower shard ID.
//
// The package is a pure state machine. The caller reports events and gets back actions. The package reads no clock,
// starts no goroutine and does no I/O, so it can be simulated. Only the log sells units. A rejection needs no log
// entry but is final, so it must be based on a complete and consistent view of all shards.
package waitqueue
