// Package certs has the certificates of a cluster: it makes and loads them, and secures connections
// with them. No other package knows crypto/x509.
//
// A directory has the certificates of one process:
//
//	ca.crt              the cluster's authorities: one, or two while one replaces the other
//	tls.crt, tls.key    the certificate of this node or router
//	http.crt, http.key  optional: another one for the names under which clients know the HTTP ports,
//	                    such as one of a public authority
//
// Between nodes both sides prove who they are. The certificate of node a is valid for the name
// a.node.stockade, that of router r for r.router.stockade; a node connects to a name and not to an
// address. Both are also valid for the addresses that clients use.
//
// Files are read again when they change (Reload). Connections that are open stay.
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

// The files of a directory.
const (
	authorityFile = "ca.crt"
	certFile      = "tls.crt"
	keyFile       = "tls.key"
	httpCertFile  = "http.crt"
	httpKeyFile   = "http.key"
)

// The kinds of members, as their certificates name them.
const (
	nodeSuffix   = ".node.stockade"
	routerSuffix = ".router.stockade"
)

// Certs are the certificates of a node or a router. All methods are safe for concurrent use, but for
// Reload.
type Certs struct {
	dir string
	// allowPlaintext has connections without TLS accepted too, and tried; see Open.
	allowPlaintext bool
	current        atomic.Pointer[certSet]
}

// certSet is what the files had when they were read.
type certSet struct {
	rawFiles       []byte // all of them, to notice changes
	earliestExpiry time.Time
	roots          *x509.CertPool
	own            tls.Certificate
	serverConfigs  [numPortKinds]*tls.Config
}

// Kind is what a port is for.
type Kind uint8

const (
	// Peers are other nodes and routers, which must have a certificate of the cluster.
	Peers Kind = iota
	// HTTP is for clients, which may have one.
	HTTP

	numPortKinds
)

// Open reads a directory. With plain, connections without TLS are accepted too, and tried with nodes
// that don't know TLS yet.
func Open(dir string, allowPlaintext bool) (*Certs, error) {
	c := &Certs{dir: dir, allowPlaintext: allowPlaintext}
	if _, err := c.Reload(); err != nil {
		return nil, err
	}
	return c, nil
}

// Plain reports whether connections without TLS are accepted too.
func (c *Certs) Plain() bool { return c != nil && c.allowPlaintext }

// Ends is when the first of the certificates ends.
func (c *Certs) Ends() time.Time { return c.current.Load().earliestExpiry }

// ErrEnded says what to do when Ended.
var ErrEnded = errors.New("a certificate has expired, or this machine's clock is wrong: create new certificates with stockade certs create, and copy them to each machine")

// Ended reports whether an error is that of a certificate whose time is over.
func Ended(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired || err != nil && strings.HasSuffix(err.Error(), "tls: expired certificate") // what the other side says has no type
}

// Covers returns an error if clients of the HTTP ports would not trust a host name or IP address.
func (c *Certs) Covers(host string) (err error) {
	if c == nil {
		return nil
	}
	for _, cert := range c.current.Load().serverConfigs[HTTP].Certificates {
		if err = cert.Leaf.VerifyHostname(host); err == nil {
			return nil
		}
	}
	return err
}

// Reload reads the files again, and reports whether they have changed. After an error the certificates
// stay as they are: a file may just be written.
func (c *Certs) Reload() (changed bool, err error) {
	files, err := readFiles(c.dir, authorityFile, certFile, keyFile, httpCertFile, httpKeyFile)
	if err != nil {
		return false, err
	}
	all := bytes.Join(files, []byte{0})
	if old := c.current.Load(); old != nil && bytes.Equal(old.rawFiles, all) {
		return false, nil
	}
	next := &certSet{rawFiles: all}
	if err := next.load(files); err != nil {
		return false, fmt.Errorf("cannot use the certificates in %s: %w", c.dir, err)
	}
	c.current.Store(next)
	return true, nil
}

// load sets everything from the files, in the order of Reload.
func (l *certSet) load(files [][]byte) error {
	authorities, err := parseCertificates(files[0])
	if err != nil {
		return fmt.Errorf("%s: %w", authorityFile, err)
	}
	l.roots = newCertPool(authorities)
	if l.own, err = parseKeyPair(files[1:3], certFile, keyFile); err != nil {
		return err
	}
	if err := verifyChain(l.own, l.roots); Ended(err) {
		return fmt.Errorf("%s: %w (%w)", certFile, ErrEnded, err)
	} else if err != nil {
		return fmt.Errorf("%s is not a valid certificate for this cluster: %w", certFile, err)
	}
	all := append([]*x509.Certificate{l.own.Leaf}, authorities...)
	presented := []tls.Certificate{l.own}
	if len(files[3])+len(files[4]) > 0 {
		public, err := parseKeyPair(files[3:], httpCertFile, httpKeyFile)
		if err != nil {
			return err
		}
		all, presented = append(all, public.Leaf), append(presented, public)
	}
	l.earliestExpiry = slices.MinFunc(all, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
	l.serverConfigs = [numPortKinds]*tls.Config{
		Peers: l.tlsConfig(func(t *tls.Config) { t.ClientAuth = tls.RequireAndVerifyClientCert }),
		HTTP: l.tlsConfig(func(t *tls.Config) {
			// Of several certificates the first one that is valid for the name is presented, else the first.
			t.Certificates = presented
			t.ClientAuth, t.MinVersion = tls.VerifyClientCertIfGiven, tls.VersionTLS12
			t.NextProtos = []string{"h2", "http/1.1"}
		}),
	}
	return nil
}

// tlsConfig is what all connections of a member have in common, with a change.
func (l *certSet) tlsConfig(change func(*tls.Config)) *tls.Config {
	t := &tls.Config{
		Certificates: []tls.Certificate{l.own}, RootCAs: l.roots, ClientCAs: l.roots,
		MinVersion: tls.VersionTLS13,
		// A session that is resumed would count as proven by an authority that is no longer trusted.
		SessionTicketsDisabled: true,
		// Small records would be one system call each.
		DynamicRecordSizingDisabled: true,
	}
	change(t)
	return t
}

// ForClient is the configuration for programs that use the API. They trust the authorities in the
// directory and those of this machine. If there is a certificate, the client presents it.
func ForClient(dir string) (*tls.Config, error) {
	files, err := readFiles(dir, authorityFile, certFile, keyFile)
	if err != nil {
		return nil, err
	}
	authorities, err := parseCertificates(files[0])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, authorityFile), err)
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool() // this machine has none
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

// CheckNode tells why the process that has dialled a connection may not call itself the node. Without
// TLS it may.
func CheckNode(c net.Conn, node string) error {
	t, ok := c.(*tls.Conn)
	if !ok {
		return nil
	}
	return t.ConnectionState().PeerCertificates[0].VerifyHostname(node + nodeSuffix)
}

// Unproven reports whether a connection came without TLS to a port that has certificates.
func Unproven(c net.Conn) bool {
	_, plain := c.(*peekconn.Conn)
	return plain
}

var errWorldReadable = errors.New("the file is world-readable: run chmod 600 on it")

// readFiles reads files of a directory. Only the first one must be there. Keys must not be readable by
// everybody; by a group they may, because Kubernetes mounts secrets so.
func readFiles(dir string, names ...string) (files [][]byte, err error) {
	for i, name := range names {
		path := filepath.Join(dir, name)
		b, err := atomicfile.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) && i > 0 {
			err = nil
		}
		if err == nil && len(b) > 0 && strings.HasSuffix(name, ".key") {
			info, statErr := os.Stat(path)
			if err = statErr; err == nil && info.Mode().Perm()&0o007 != 0 {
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

// parseKeyPair is the certificate in the first file, with its key in the second one.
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

// parseCertificates reads the certificates of a file, at least one.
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

// verifyChain checks that a certificate is one of the authorities', for both sides of a connection.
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
		_, err := own.Leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{use}})
		if err != nil {
			return err
		}
	}
	return nil
}
