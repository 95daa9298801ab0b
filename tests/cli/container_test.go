package cli

import (
	"crypto/x509"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	mozilla "golang.org/x/crypto/x509roots/fallback/bundle"

	"stockade/internal/testutil/suite"
)

// TestBareGossipAddress checks that --gossip-advertise accepts a pod address as Kubernetes provides it, without a
// port and without brackets for IPv6. The router becomes ready only if it reaches the node at the advertised
// address.
func TestBareGossipAddress(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, ip := range []string{"127.0.0.1", "::1"} {
		t.Run(ip, func(t *testing.T) {
			l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(ip, "0"))
			if err != nil {
				t.Skipf("this machine lacks the address: %v", err)
			}
			peer, free := l.Addr().String(), net.JoinHostPort(ip, "0")
			_ = l.Close()
			ports := []string{"--http", free, "--ops", free, "--gossip", free, "--gossip-advertise", ip}
			node := startCLI(t, append([]string{"node", "--id", "a", "--initial-cluster", "a=" + peer, "--shards", "1", "--data-dir", t.TempDir()}, ports...)...)
			if host, port, err := net.SplitHostPort(node.addrs.Gossip); err != nil || host != ip || port == "0" {
				t.Fatalf("the node advertises %s, want host %s and a nonzero port", node.addrs.Gossip, ip)
			}
			startCLI(t, append([]string{"router", "--join", node.addrs.Gossip}, ports...)...)
		})
	}
}

// TestPublicAuthorities checks that the program trusts Mozilla's CAs on a system that has none, such as the
// container image. A process loads the system's CAs only once, so the test runs in a subprocess.
func TestPublicAuthorities(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux can lack the certificates of public CAs")
	}
	if os.Getenv("SSL_CERT_FILE") != os.DevNull {
		again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestPublicAuthorities$", "-test.v")
		again.Env = append(os.Environ(), "SSL_CERT_FILE="+os.DevNull, "SSL_CERT_DIR="+t.TempDir())
		if out, err := again.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
			t.Errorf("the subprocess returned %v, want it to pass: %s", err, out)
		}
		return
	}
	for root := range mozilla.Roots() { // This package lists the CAs without installing them.
		cert, err := x509.ParseCertificate(root.Certificate)
		if err != nil || cert.Subject.CommonName != "ISRG Root X1" { // Let's Encrypt
			continue
		}
		if _, err := cert.Verify(x509.VerifyOptions{CurrentTime: cert.NotBefore}); err != nil {
			t.Error(err)
		}
		return
	}
	t.Error("the authority is no longer in the list: choose another one")
}
