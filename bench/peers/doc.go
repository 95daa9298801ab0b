// Package peers compares Stockade with the usual ways in which shops reserve stock. Each of these "peers" is
// implemented in its best-known form on real servers. The tests measure the throughput of each peer, and what
// happens when a client dies during a request and the request is retried. Stockade is one of the peers, and the
// tests also measure it in more detail. The package needs Linux.
//
// The package is a separate module, so that its database drivers are not dependencies of Stockade.
package peers
