// Package edge is an HTTP/1.1 server for the selling port. Its event loops serve requests
// that a Handler can answer without blocking. For any other request they lend the
// connection to net/http. So a sale needs no goroutine, and nothing of net/http is
// implemented twice. DESIGN.md has the reasons and measurements.
//
// Requests that two servers could interpret differently are refused; see parseHead.
package edge
