// Package httpapi implements the public HTTP API. It translates requests into calls of the router, and the router's
// results into JSON responses. It makes no decisions about stock.
//
// The main parts are:
//   - ports.go lists the operations of the data port and the admin port, with the role that each requires.
//   - serve.go contains the steps that all requests share, and access.go checks their tokens.
//   - request.go and params.go parse requests. Package input decodes bodies into the types of package api.
//   - response.go writes responses, and async.go resumes a request when its shard has responded.
//   - body_cost.go and response_cost.go claim the memory of large requests and responses from package budget.
//   - encode.go encodes the most frequent responses by hand. The json package encodes all others.
//   - Package problems defines the error responses.
//
// The handlers are safe for concurrent use, and keep no data of a request after its response. On the data port, the
// connection of a request stays on its event loop, unless the request is large or unusual, or the response is a stream
// (see portHandler.ServeAsync).
package httpapi
