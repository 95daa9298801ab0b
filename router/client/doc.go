// Package client is the Go client for Stockade. A [Client] creates and manages reservations. A [Stock]
// creates SKUs and changes their stock.
//
// Create one Client per process, and share it between goroutines:
//
//	c, err := client.New(client.Config{Nodes: []string{"10.0.0.1:8400", "10.0.0.2:8400"}})
//	...
//	r, err := c.Reserve(ctx, "order-4711-checkout-1", api.ReserveRequest{SKU: "demo", Quantity: 1})
//	switch {
//	case client.KindOf(err) == api.KindRejected:
//		// The order has failed, for example with client.InsufficientStock.
//	case err != nil:
//		// The error is not about the order. Repeat the call later with the same key.
//	case cmp.Or(r.StatusNow, r.Status) == api.StatusReserved:
//		// Authorize the payment, with the same key as its idempotency key. Then confirm the reservation.
//	default:
//		// An earlier call used the key, and its reservation is confirmed, canceled or expired. Take no payment.
//	}
//
// For a cluster with TLS, you also need its ca.crt and an API token. See the example "Secure".
//
// # Retries
//
// The client retries automatically, with the same idempotency key. It stops at the deadline of the call's
// context, or after [Config.Timeout] if the context has no deadline. The result of each attempt determines
// what happens next:
//
//   - If Stockade rejects the request, the call fails immediately, and the error matches the [Code].
//   - If no connection is made, or Stockade returns 429 or 503, the attempt had no effect. The client retries,
//     and honors Retry-After. If time runs out, the error matches [ErrNothingDone].
//   - If the response is lost, Stockade returns 500 or 504, or a proxy returns 408, 429 or 5xx, the outcome
//     is unknown. The client retries. If time runs out, the error matches [ErrUnknown].
//   - If a response has a success status but does not come from Stockade, such as an empty body or an HTML
//     page, the outcome is unknown too.
//   - If a node accepts the connection but is unresponsive while another node responds, the client abandons
//     the attempt early and retries on another node. See docs/clients.md.
//   - If a proxy rejects the request, for example with 403, the call fails immediately with ErrUnknown,
//     because the proxy may have forwarded the request.
//   - If Stockade returns 401 or 403 after an attempt with an unknown outcome, the call also fails with
//     ErrUnknown.
//   - If the client does not trust any node's certificate, the call fails with ErrNothingDone
//     after a few handshakes. However, the client keeps retrying if a node is unreachable, or if an earlier
//     attempt may have taken effect.
//
// Reads change nothing, so they never fail with ErrUnknown. Retries use exponential backoff with jitter, and
// count toward the limits on requests in flight.
//
// # Batching
//
// The client combines concurrent calls on reservations into batch requests. Calls that start while earlier
// requests are in flight form the next batch. An idle client therefore adds no delay, and a busy client sends
// few requests. Each call still succeeds or fails separately. A large call, such as a cart with more than 32 lines,
// gets a request of its own. Set [Config.DisableBatching] to give every call its own request.
//
// Concurrent reads of the same resource share requests too. A read never joins a request that was sent before the
// read began, so it still reflects your earlier writes.
//
// The client limits its requests in flight, so a burst of calls waits in a queue. A call that times out or is
// canceled in the queue is not sent. See docs/clients.md.
//
// # Node discovery
//
// A Client starts with the addresses in [Config.Nodes]. It asks those nodes for the rest of the cluster, and
// spreads requests over all nodes that it can reach. In a large cluster, it uses the leader of an active shard only
// for retries, or if the other nodes fail (see [api.NodeAddress.Fallback]). Set [Config.FixedNodes] to disable
// discovery.
//
// If an address leads to a standalone router, directly or through a load balancer, the Client keeps its configured
// addresses. It then uses the discovered nodes only while all of those addresses are down.
package client

//go:generate go run ./internal/generate ../httpapi/openapi.json .
