// Package eventloop is the HTTP server of the data port. Its event loops serve the HTTP/1.1 requests that a Handler can
// serve without blocking, with or without TLS. For any other request, a loop lends the connection to net/http. A sale
// therefore needs no goroutine, and no feature of net/http is implemented twice. DESIGN.md has the reasons.
//
// Requests that two servers could interpret differently are rejected; see parseHead.
package eventloop
