// Package certs creates and loads the TLS certificates of a cluster, and secures connections with them. It is the
// only package that uses crypto/x509.
//
// A directory holds the certificates of one process:
//
//	ca.crt              the cluster's certificate authority (CA), or two CAs during a rotation
//	tls.crt, tls.key    the certificate of this node or router
//	http.crt, http.key  an optional certificate for the names by which clients reach the HTTP ports,
//	                    for example from a public CA
//
// Connections between nodes use mutual TLS. The certificate of node a is valid for the name a.node.stockade, and
// that of router r for r.router.stockade. A node verifies the name of its peer, and not the address. Both kinds of
// certificate are also valid for the addresses that clients use. A certificate without such a name grants no access.
//
// Reload reads the files again if they have changed. Open connections are not affected.
package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"stockade/internal/atomicfile"
	"stockade/internal/peekconn"
)

// These are the files in a certificate directory.
const (
	trustedCAsFile = "ca.crt"
	certFile       = "tls.crt"
	keyFile        = "tls.key"
	httpCertFile   = "http.crt"
	httpKeyFile    = "http.key"
)

// These suffixes of the name in a certificate distinguish nodes from routers.
const (
	nodeDNSNameSuffix   = ".node.stockade"
	routerDNSNameSuffix = ".router.stockade"
)

// Certs holds the certificates of a node or a router. All methods are safe for concurrent use, except that Reload
// must not run concurrently with itself.
type Certs struct {
	dir string
	// allowPlaintext permits connections without TLS. See Open.
	allowPlaintext bool
	// nodeName is the name by which peers verify this process. It is empty for a router. See SetNode.
	nodeName string
	current  atomic.Pointer[certSet]
	cpu      cpuSource
}

// certSet is the parsed content of a certificate directory at one point in time.
type certSet struct {
	rawFiles       []byte // all files concatenated, to detect changes
	earliestExpiry time.Time
	expiringFile   string // the file that has the certificate with earliestExpiry
	trustsAncestor bool   // see Certs.TrustsAncestorOfIssuer
	roots          *x509.CertPool
	ownCert        tls.Certificate
	serverConfigs  [numPortKinds]*tls.Config
}

// PortKind selects the TLS configuration for a listening port.
type PortKind uint8

const (
	// PeerPort is for other nodes and routers, which must present their certificates.
	PeerPort PortKind = iota
	// HTTPPort is for API clients, for which a certificate is optional.
	HTTPPort

	numPortKinds
)

// Open loads the certificates in dir. If allowPlaintext is true, the process also accepts connections without TLS,
// and falls back to plaintext when it dials a node that does not use TLS yet.
func Open(dir string, allowPlaintext bool) (*Certs, error) {
	c := &Certs{dir: dir, allowPlaintext: allowPlaintext, cpu: systemCPU}
	if _, err := c.Reload(); err != nil {
		return nil, err
	}
	return c, nil
}

// AllowsPlaintext reports whether connections without TLS are accepted too. It returns false if c is nil.
func (c *Certs) AllowsPlaintext() bool { return c != nil && c.allowPlaintext }

// EarliestExpiry returns the time at which the first of the certificates expires.
func (c *Certs) EarliestExpiry() time.Time { return c.current.Load().earliestExpiry }

// ExpiringFile returns the name of the file that contains the certificate with the EarliestExpiry.
func (c *Certs) ExpiringFile() string { return c.current.Load().expiringFile }

// TrustsAncestorOfIssuer reports whether ca.crt has a CA above the one that issued tls.crt or http.crt, such as a
// company's root. Every CA below it can then issue a member's certificate. It returns false if c is nil.
func (c *Certs) TrustsAncestorOfIssuer() bool { return c != nil && c.current.Load().trustsAncestor }

// ErrExpired carries the advice for an error for which IsExpiredError returns true.
var ErrExpired = errors.New("a certificate has expired, or this machine's clock is wrong: run stockade certs create on the machine that has ca.key, " +
	"and copy the new files to each machine; renew http.crt, and any certificate from your own CA, with its issuer")

// IsExpiredError reports whether err was caused by an expired certificate.
func IsExpiredError(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	if ok && invalid.Reason == x509.Expired {
		return true
	}
	// An alert from the peer has no exported type, so it can only be recognized by its text.
	return err != nil && strings.HasSuffix(err.Error(), "tls: expired certificate")
}

// CheckHTTPCertCoversHost returns an error if no certificate of the HTTP ports is valid for the host name or IP
// address. It returns nil if c is nil.
func (c *Certs) CheckHTTPCertCoversHost(host string) (err error) {
	if c == nil {
		return nil
	}
	for _, cert := range c.current.Load().serverConfigs[HTTPPort].Certificates {
		if err = cert.Leaf.VerifyHostname(host); err == nil {
			return nil
		}
	}
	return err
}

// Reload reads the files again, and reports whether they have changed. After an error the previous certificates
// stay in use, because a file may be only partly written.
//
// A process also keeps its certificates while its peers accept them and would reject the new ones. Each call checks
// that again, so the new files load once the previous certificate has expired.
func (c *Certs) Reload() (changed bool, err error) {
	files, err := readFiles(c.dir, trustedCAsFile, certFile, keyFile, httpCertFile, httpKeyFile)
	if err != nil {
		return false, err
	}
	all := bytes.Join(files, []byte{0})
	old := c.current.Load()
	if old != nil && bytes.Equal(old.rawFiles, all) {
		return false, nil
	}
	next := &certSet{rawFiles: all}
	if err := next.load(files); err != nil {
		return false, fmt.Errorf("cannot use the certificates in %s: %w", c.dir, err)
	}
	if err := next.checkOwnName(c.nodeName); err != nil && old != nil && old.isUsableBy(c.nodeName) {
		return false, fmt.Errorf("cannot use the files in %s, because %s is not this process's certificate (%w): copy its own subdirectory there before it restarts",
			c.dir, certFile, err)
	}
	c.current.Store(next)
	return true, nil
}

// isUsableBy reports whether the certificate has the name that the process needs, and is still valid.
func (s *certSet) isUsableBy(nodeName string) bool {
	return s.checkOwnName(nodeName) == nil && verifyChain(s.ownCert, s.roots) == nil
}

// load initializes s from the contents of the files, which are in the order in which Reload reads them.
func (s *certSet) load(files [][]byte) error {
	authorities, err := parseCertificates(files[0])
	if err != nil {
		return fmt.Errorf("%s: %w", trustedCAsFile, err)
	}
	s.roots = newCertPool(authorities)
	s.ownCert, err = parseKeyPair(files[1:3], certFile, keyFile)
	if err != nil {
		return err
	}
	err = verifyChain(s.ownCert, s.roots)
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		// The original text has the current time, but a service logs a failed reload only when the same error repeats.
		invalid.Detail = fmt.Sprintf("it is valid from %s to %s", invalid.Cert.NotBefore.Format(time.RFC3339), invalid.Cert.NotAfter.Format(time.RFC3339))
		return fmt.Errorf("%s: %w (%w)", certFile, ErrExpired, invalid)
	} else if err != nil {
		return fmt.Errorf("%s is not a valid certificate for this cluster: %w", certFile, err)
	}
	s.noteExpiry(trustedCAsFile, authorities)
	s.examineChain(certFile, s.ownCert, authorities)
	presented := []tls.Certificate{s.ownCert}
	if len(files[3])+len(files[4]) > 0 {
		public, err := parseKeyPair(files[3:], httpCertFile, httpKeyFile)
		if err != nil {
			return err
		}
		s.examineChain(httpCertFile, public, authorities)
		presented = append(presented, public)
	}
	s.serverConfigs = [numPortKinds]*tls.Config{
		PeerPort: s.tlsConfig(func(t *tls.Config) {
			t.ClientAuth = tls.RequireAndVerifyClientCert
			t.VerifyConnection = requireMember
		}),
		HTTPPort: s.tlsConfig(func(t *tls.Config) {
			// The server presents the first certificate that is valid for the requested name, or else the first
			// one.
			t.Certificates = presented
			t.ClientAuth = tls.VerifyClientCertIfGiven
			t.MinVersion = tls.VersionTLS12
			t.NextProtos = []string{"h2", "http/1.1"}
		}),
	}
	return nil
}

// examineChain updates earliestExpiry and trustsAncestor with a certificate and the intermediates in its file. It
// skips an intermediate that it cannot parse, because a client may not need that one.
func (s *certSet) examineChain(file string, pair tls.Certificate, authorities []*x509.Certificate) {
	chain := []*x509.Certificate{pair.Leaf}
	for _, der := range pair.Certificate[1:] {
		if cert, err := x509.ParseCertificate(der); err == nil {
			chain = append(chain, cert)
		}
	}
	s.noteExpiry(file, chain)

	// The trusted CAs also count as intermediates, because ca.crt may contain both the issuer and its ancestor.
	intermediates := newCertPool(slices.Concat(chain[1:], authorities))
	options := x509.VerifyOptions{Roots: s.roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	paths, _ := pair.Leaf.Verify(options) // The CA of http.crt is normally not trusted, so there is no path.
	const leafAndIssuer = 2
	if slices.ContainsFunc(paths, func(path []*x509.Certificate) bool { return len(path) > leafAndIssuer }) {
		s.trustsAncestor = true
	}
}

// noteExpiry updates earliestExpiry with the certificates of a file.
func (s *certSet) noteExpiry(file string, all []*x509.Certificate) {
	for _, cert := range all {
		if s.expiringFile == "" || cert.NotAfter.Before(s.earliestExpiry) {
			s.earliestExpiry, s.expiringFile = cert.NotAfter, file
		}
	}
}

// tlsConfig returns the TLS configuration that all connections share, after change has adjusted it.
func (s *certSet) tlsConfig(change func(*tls.Config)) *tls.Config {
	t := &tls.Config{
		Certificates: []tls.Certificate{s.ownCert}, RootCAs: s.roots, ClientCAs: s.roots,
		MinVersion: tls.VersionTLS13,
		// A resumed session could have been authenticated by a CA that is no longer trusted.
		SessionTicketsDisabled: true,
		// Small records would cost one system call each.
		DynamicRecordSizingDisabled: true,
	}
	change(t)
	return t
}

// ClientTLSConfig returns the TLS configuration for an API client. The client trusts the CAs in dir and the
// system's CAs. If dir has a certificate, the client presents it.
func ClientTLSConfig(dir string) (*tls.Config, error) {
	files, err := readClientFiles(dir)
	if err != nil {
		return nil, err
	}
	return parseClientFiles(dir, files)
}

func readClientFiles(dir string) ([][]byte, error) {
	return readFiles(dir, trustedCAsFile, certFile, keyFile)
}

// parseClientFiles converts the result of readClientFiles to a TLS configuration.
func parseClientFiles(dir string, files [][]byte) (*tls.Config, error) {
	authorities, err := parseCertificates(files[0])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, trustedCAsFile), err)
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool() // This machine has no system CAs.
	}
	for _, a := range authorities {
		roots.AddCert(a)
	}
	t := &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	if len(files[1])+len(files[2]) == 0 {
		return t, nil
	}
	own, err := parseKeyPair(files[1:], certFile, keyFile)
	if err != nil {
		return nil, fmt.Errorf("cannot use the certificate in %s: %w", dir, err)
	}
	t.Certificates = []tls.Certificate{own}
	return t, nil
}

// VerifyPeerIsNode returns an error if the peer that dialed c has a certificate that is not valid for the given node.
// It returns nil for a connection without TLS.
func VerifyPeerIsNode(c net.Conn, node string) error {
	t, ok := c.(*tls.Conn)
	if !ok {
		return nil
	}
	return t.ConnectionState().PeerCertificates[0].VerifyHostname(node + nodeDNSNameSuffix)
}

// IsPlaintextOnTLSPort reports whether c is a plaintext connection to a port that has certificates.
func IsPlaintextOnTLSPort(c net.Conn) bool {
	_, plain := c.(*peekconn.Conn)
	return plain
}

var errWorldReadable = errors.New("the file is world-readable: run chmod 600 on it")

// readFiles reads the named files from dir. Only the first file must exist. Key files must not be world-readable.
// They may be group-readable, because Kubernetes mounts secrets that way.
func readFiles(dir string, names ...string) (files [][]byte, err error) {
	for i, name := range names {
		path := filepath.Join(dir, name)
		b, err := atomicfile.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) && i > 0 {
			err = nil
		}
		if err == nil && len(b) > 0 && strings.HasSuffix(name, ".key") {
			info, statErr := os.Stat(path)
			err = statErr
			if err == nil && info.Mode().Perm()&0o007 != 0 {
				err = fmt.Errorf("%s: %w", path, errWorldReadable)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("read the certificates: %w", err)
		}
		files = append(files, b)
	}
	return files, nil
}

// parseKeyPair parses the certificate in files[0] and its key in files[1]. The names are used in error messages.
func parseKeyPair(files [][]byte, names ...string) (tls.Certificate, error) {
	for i, name := range names {
		if len(files[i]) == 0 {
			return tls.Certificate{}, fmt.Errorf("%s is missing or empty", name)
		}
	}
	pair, err := tls.X509KeyPair(files[0], files[1])
	if err != nil {
		err = fmt.Errorf("%s and %s: %w", names[0], names[1], err)
	}
	return pair, err
}

// parseCertificates parses all PEM certificates in text. It returns an error if there are none.
func parseCertificates(text []byte) (all []*x509.Certificate, err error) {
	for {
		var block *pem.Block
		block, text = pem.Decode(text)
		if block == nil {
			break
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		all = append(all, cert)
	}
	if len(all) == 0 {
		return nil, errors.New("no PEM certificate found")
	}
	return all, nil
}

func newCertPool(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range all {
		pool.AddCert(cert)
	}
	return pool
}

// verifyChain checks that a certificate was issued by one of the roots, and is valid for both server and client
// authentication.
func verifyChain(own tls.Certificate, roots *x509.CertPool) error {
	intermediates := x509.NewCertPool()
	for _, der := range own.Certificate[1:] {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return err
		}
		intermediates.AddCert(cert)
	}
	for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		opts := x509.VerifyOptions{Roots: roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{use}}
		_, err := own.Leaf.Verify(opts)
		if err != nil {
			return err
		}
	}
	return nil
}
