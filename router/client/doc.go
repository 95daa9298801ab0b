// Package client is the Go client of Stockade: Client sells, and Stock changes what there is to sell.
//
// Create one Client per process:
//
//	c, err := client.New(client.Config{Nodes: []string{"10.0.0.1:8400", "10.0.0.2:8400"}})
//	...
//	r, err := c.Reserve(ctx, orderID, api.ReserveRequest{SKU: "demo", Quantity: 1})
//	switch {
//	case errors.Is(err, client.InsufficientStock): // sold out
//	case errors.Is(err, client.ErrUnknown): // retry later with the same key
//	}
//
// A cluster with certificates needs its ca.crt and a token: see the example "Secure".
//
// # Retries
//
// Calls retry by the API's contract. A business refusal ends a call at once. If
// nothing was done for now (a node's 429 or 503, no connection), the request is sent again
// after the pause that the server asks for. If no node's certificate is trusted,
// a call ends at once. If the outcome is unknown (504, a proxy's 503, a
// broken connection), it is sent again with the same key until it has a final
// answer. A proxy's own refusal, such as 403, ends a call, whose outcome is unknown.
// Retries end with the call's context, or after Config.Timeout if that
// has no deadline. Their pauses grow and are random, and a budget limits their
// load.
//
// # Batches
//
// Concurrent calls share requests: those that arrive while others are in flight
// form the next batch. So an idle client adds no delay, and a busy one sends few
// requests. Each item of a batch has its own answer.
//
// # Nodes
//
// The client starts with the configured addresses. Unless Config.FixedNodes is
// set it asks them for all nodes, and uses those that answer.
package client
