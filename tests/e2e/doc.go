// Package e2e tests the stockade binary end to end. The tests start real nodes and routers, inject faults, and use the
// cluster through the command line, the HTTP API and the Go client. Some of them also need HAProxy, nginx, Prometheus or
// PostgreSQL, which "make test-e2e" installs. The tests of the client libraries themselves are in tests/clients.
//
// The first test that needs the binary builds it. Outside the full suite, all such tests but TestSaleWithFailover are skipped.
// Tests that take many minutes run only through their own make targets, such as "make chaos" and "make soak".
//
// Most tests spend their time waiting, so they run in parallel. A test runs alone if it needs the CPU or has short
// timeouts.
package e2e
