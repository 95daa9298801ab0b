package e2e

import (
	"net/http"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/tests/harness/stubrouter"
)

// TestHAProxyTakesFastPath sends each request on a new connection. HAProxy must still reuse its own connections.
func TestHAProxyTakesFastPath(t *testing.T) {
	needHAProxy(t)
	const requests = 10
	stub := stubrouter.StartFastPathChecker(t)
	front := startHAProxy(t, clitest.RandomLoopbackPrefix()+"1", stub.Authority, stub.Routers)
	for range requests {
		conn := sendReserve(t, front, `{}`)
		expectStatus(t, conn, http.StatusOK)
		_ = conn.Close()
	}
	stub.Expect(requests, requests-1)
}

// TestHAProxyReusesConnectionsWithManyClients keeps most of the allowed client connections open.
func TestHAProxyReusesConnectionsWithManyClients(t *testing.T) {
	needHAProxy(t)
	const clients = 180
	stub := stubrouter.StartFastPathChecker(t)
	front := startHAProxy(t, clitest.RandomLoopbackPrefix()+"1", stub.Authority, stub.Routers, "maxconn 8000", "maxconn 200")
	for range clients {
		expectStatus(t, sendReserve(t, front, `{}`), http.StatusOK)
	}
	stub.Expect(clients, clients/10)
}
