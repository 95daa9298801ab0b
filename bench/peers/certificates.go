package peers

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
)

// certificates are the TLS certificates of three servers and a router on loopback. Stockade and Redis use the same ones.
type certificates struct {
	dir string
	// client is the configuration of every measured connection. It has no client certificate, because Stockade
	// would accept that instead of a token.
	client *tls.Config
	// admin presents a node's certificate, which has the admin role.
	admin *http.Client
}

// createCertificates creates the certificates in dir with a Stockade binary.
func createCertificates(ctx context.Context, program, dir string) (*certificates, error) {
	args := []string{"certs", "create", dir, "router=127.0.0.1"}
	for i := range 3 {
		args = append(args, nodeName(i)+"=127.0.0.1")
	}
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("create certificates: %w: %s", err, out)
	}
	c := &certificates{dir: dir}
	authority, err := os.ReadFile(c.file(0, "ca.crt"))
	if err != nil {
		return nil, err
	}
	identity, err := tls.LoadX509KeyPair(c.file(0, "tls.crt"), c.file(0, "tls.key"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	c.client = &tls.Config{
		RootCAs:          roots,
		ServerName:       "127.0.0.1",
		MinVersion:       tls.VersionTLS13,
		NextProtos:       []string{"http/1.1"}, // Redis ignores this.
		VerifyConnection: requireCipherSuite,
	}
	adminConfig := &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{identity}}
	c.admin = &http.Client{Transport: &http.Transport{TLSClientConfig: adminConfig}}
	return c, nil
}

// requireCipherSuite ensures that all systems are measured with the same cipher. A TLS 1.3 client in Go cannot choose
// it.
func requireCipherSuite(state tls.ConnectionState) error {
	if state.CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		return fmt.Errorf("the server chose %s, but the comparison requires TLS_AES_128_GCM_SHA256",
			tls.CipherSuiteName(state.CipherSuite))
	}
	return nil
}

// nodeDir returns the directory with the files of one server.
func (c *certificates) nodeDir(node int) string { return filepath.Join(c.dir, nodeName(node)) }

func (c *certificates) file(node int, name string) string {
	return filepath.Join(c.nodeDir(node), name)
}

// clientTLS returns the configuration for connections to the servers, or nil if they do not use TLS.
func (s *Servers) clientTLS() *tls.Config {
	if s.certs == nil {
		return nil
	}
	return s.certs.client
}

func (s *Servers) urlScheme() string {
	if s.certs == nil {
		return "http://"
	}
	return "https://"
}

// adminClient returns the HTTP client for health checks and Stockade's admin port.
func (s *Servers) adminClient() *http.Client {
	if s.certs == nil {
		return http.DefaultClient
	}
	return s.certs.admin
}
