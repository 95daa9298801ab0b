package clients

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/proctest"
)

// TestPHPContinuesSlowHandshake delays the two writes of a TLS handshake beyond the connect timeout, as a lack of CPU
// time does. The client must keep the connection, and must still verify the server.
func TestPHPContinuesSlowHandshake(t *testing.T) {
	t.Parallel()
	suite.RequireProgram(t, "strace")
	const (
		slowPHP = "strace -y -o trace -e trace=write -e inject=write:delay_exit=300000:when=1..2 php"
		script  = phpPrelude + `echo cancel('r', client(timeout: (float) getenv('TIMEOUT')));`

		rejectionTimeout = "3" // The client retries an untrusted node for this many seconds.
	)
	delayedSocketWrite := regexp.MustCompile(`<socket:.*\(DELAYED\)`)
	cancel := func(t *testing.T, node *phpNode, timeout, want string) {
		t.Helper()
		shell := proctest.ShellDir{T: t, Dir: t.TempDir(), Env: append(phpEnvironment(node), "TIMEOUT="+timeout)}
		if got := string(shell.Run(slowPHP, []byte(script))); got != want {
			t.Errorf("the call printed %q, want %q", got, want)
		}
		if trace := testfile.Read(t, filepath.Join(shell.Dir, "trace")); len(delayedSocketWrite.FindAllString(trace, -1)) != 2 {
			t.Errorf("the trace does not have two delayed writes to a socket:\n%s", trace)
		}
	}
	t.Run("a trusted server", func(t *testing.T) {
		t.Parallel()
		node := startPHPNode(t, "https", nil)
		cancel(t, node, "60", "r")
		node.expectConnections(t, 1)
	})
	t.Run("another CA", func(t *testing.T) {
		t.Parallel()
		node := startPHPNode(t, "https", nil)
		_, node.authority = newLoopbackCertificate(t)
		cancel(t, node, rejectionTimeout, "failed")
	})
	t.Run("only the common name", func(t *testing.T) {
		t.Parallel()
		node := startPHPNode(t, "https", nil)
		node.URL = strings.Replace(node.URL, "127.0.0.1", "localhost", 1)
		cancel(t, node, rejectionTimeout, "failed")
	})
	t.Run("another name", func(t *testing.T) {
		t.Parallel()
		node := startPHPNode(t, "https", nil)
		node.TLS.Certificates[0], node.authority = newSelfSignedCertificate(t, &x509.Certificate{Subject: pkix.Name{CommonName: "other"}})
		cancel(t, node, rejectionTimeout, "failed")
	})
}

// TestPHPStreamSurvivesBadCertificate uses one address, whose first connection presents an untrusted certificate.
func TestPHPStreamSurvivesBadCertificate(t *testing.T) {
	t.Parallel()
	node := startPHPNode(t, "https", nil)
	untrusted, _ := newLoopbackCertificate(t)
	var handshakes atomic.Int64
	node.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		if handshakes.Add(1) == 1 {
			return &tls.Config{Certificates: []tls.Certificate{untrusted}}, nil
		}
		return node.TLS, nil
	}
	// The stub has no event stream, so a request that reaches it gets the status 404.
	const script = `
try {
    client()->events()->current();
} catch (Stockade\StockadeError $error) {
    echo str_contains($error->getMessage(), 'status 404') ? 'reached' : $error->getMessage();
}`
	expectPHPOutput(t, node, script, "reached")
}
