// Package router sends each request to the shard that is responsible for it, and returns the shard's result.
//
// A Router has no persistent state. Every node has one, and a router can also run without a node. All routers
// derive the same shard and key from a request and the cluster's secret, so a retry through any router gets the
// result of the first attempt.
//
// The operations fall into these groups:
//   - Reservations: reserve.go, actions.go, batch.go, waitlist.go and search.go. The cart_*.go files handle carts
//     with bundles, any_of or at_least.
//   - Reads of stock: availability.go, stock.go and list.go. hot_skus.go lets page views reuse a read.
//   - Changes of SKUs: skus.go, count.go, move.go and delete.go.
//   - The cluster: cluster.go, members.go and cluster_settings.go.
//   - The event stream: events.go.
//
// All operations pass the admission control in admission.go. Every write request is an item of a batch (batch.go), which for a
// single request has one item (submit.go). The items for one shard share a proposal (group.go), and each then ends by
// itself (pending_command.go).
//
// The router takes the request documents of package api without validating each field. The HTTP layer has done
// that, and the shard does it again. The router returns the ledger's data in the types of package allocator, and
// the results that it computes itself as api documents.
//
// Callers distinguish the errors with errors.As:
//   - *Invalid and MalformedReservationID mean that the client must correct the request.
//   - *Rejection is a business decision against the request. NoShipmentsReported and *ComponentInUse are similar
//     decisions that the router makes.
//   - *Unavailable means that nothing was applied.
//   - *UnknownOutcome means that the client must retry with the same idempotency key.
//
// Any other error is a bug, unless the method documents it.
package router
