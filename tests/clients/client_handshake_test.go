package clients

import (
	"crypto/tls"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"stockade/internal/certs"
	"stockade/internal/sleep"
	"stockade/tests/harness/proctest"
)

// startStallingNode starts a TLS stub that never completes the handshakes whose numbers isStalled selects, as a busy node
// does. The first handshake has the number 1.
func startStallingNode(t *testing.T, isStalled func(handshake int64) bool) *phpNode {
	node := startPHPNode(t, "https", nil)
	var handshakes atomic.Int64
	node.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		if isStalled(handshakes.Add(1)) {
			<-t.Context().Done()
		}
		return node.TLS, nil
	}
	return node
}

// TestPythonCallsShareFirstConnection checks that stalled handshakes hold up no call while another connection works.
func TestPythonCallsShareFirstConnection(t *testing.T) {
	t.Parallel()
	const script = `
from concurrent.futures import ThreadPoolExecutor
import os, stockade
client = stockade.Stockade(os.environ["NODE"], ca=os.environ["CA"], timeout=60, batch=False)
with ThreadPoolExecutor(30) as threads:
    list(threads.map(client.cancel, ["r"] * 30))`
	// The delay of the first handshake lets all calls start without a connection.
	node := startStallingNode(t, func(handshake int64) bool {
		sleep.For(t.Context(), slowRequestDelay)
		return handshake > 1
	})
	shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: phpEnvironment(node)}
	shell.Run("python3 -B -", []byte(script))
	if got := node.connections.count(); got > 30 {
		t.Errorf("30 calls opened %d connections, want at most one per call", got)
	}
}

// TestHandshakeOfActionIsUrgent uses a node that has no time for other handshakes.
func TestHandshakeOfActionIsUrgent(t *testing.T) {
	t.Parallel()
	node := startPHPNode(t, "https", nil)
	node.TLS.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if !slices.Contains(hello.SupportedProtos, certs.UrgentHint) {
			return nil, certs.ErrTooManyHandshakes
		}
		return node.TLS, nil
	}
	t.Run("Python", func(t *testing.T) {
		const script = `
import os, stockade
stockade.Stockade(os.environ["NODE"], ca=os.environ["CA"], timeout=60).cancel("r")`
		shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: phpEnvironment(node)}
		shell.Run("python3 -B -", []byte(script))
	})
	t.Run("PHP", func(t *testing.T) { expectPHPOutput(t, node, `echo cancel('r', client());`, "r") })
}

// TestPHPCallTakesConnectionOfProbe stalls the handshake of a call, and completes only that of its probe.
func TestPHPCallTakesConnectionOfProbe(t *testing.T) {
	t.Parallel()
	node := startStallingNode(t, func(handshake int64) bool { return handshake != 2 })
	script := `echo cancel('r', new Stockade\Stockade([getenv('NODE'), getenv('GONE')], ca: getenv('CA'), timeout: 60));`
	expectPHPOutput(t, node, script, "r", "GONE="+unreachableNode(t))
	node.expectConnections(t, 2)
}
