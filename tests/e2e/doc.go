// Package e2e tests the stockade binary end to end. The tests start real nodes and routers, inject faults, and use the
// cluster through the command line, the HTTP API and the client libraries. Some of them also need HAProxy, Prometheus
// or PostgreSQL, which "make deps" installs.
//
// The first test that needs the binary builds it. With -short, such tests are skipped. Tests that take many minutes run
// only through their own make targets, such as "make chaos" and "make soak".
package e2e
