// Package companyca creates the certificates of a company's own CAs for tests.
package companyca

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Lifetime is the lifetime of a root and of the certificates from Issue.
const Lifetime = 90 * 24 * time.Hour

// CA is a root or an intermediate.
type CA struct {
	PEM   string // The CA's own certificate.
	Chain string // The certificates of this CA and its ancestors, except for the root.

	t    testing.TB
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewRoot creates a self-signed CA.
func NewRoot(t testing.TB, name string) *CA {
	t.Helper()
	return (&CA{t: t}).sign(authorityTemplate(name), Lifetime)
}

// NewIntermediate creates a CA below ca. With a negative lifetime, the new CA has expired.
func (ca *CA) NewIntermediate(name string, lifetime time.Duration) *CA {
	return ca.sign(authorityTemplate(name), lifetime)
}

func authorityTemplate(name string) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
}

// Issue writes a certificate with its chain to the file stem+".crt" in dir, and its key to stem+".key". The certificate is
// valid for servers and clients with the given host names and IP addresses.
func (ca *CA) Issue(dir, stem string, hosts ...string) {
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: hosts[0]},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	leaf := ca.sign(template, Lifetime)
	key, err := x509.MarshalPKCS8PrivateKey(leaf.key)
	ca.check(err)
	ca.check(os.MkdirAll(dir, 0o700))
	ca.check(os.WriteFile(filepath.Join(dir, stem+".crt"), []byte(leaf.Chain), 0o600))
	ca.check(os.WriteFile(filepath.Join(dir, stem+".key"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
}

// Trust writes the certificates of the CAs to ca.crt in dir, and returns the file's path.
func Trust(dir string, all ...*CA) string {
	var text []byte
	for _, ca := range all {
		text = append(text, ca.PEM...)
	}
	path := filepath.Join(dir, "ca.crt")
	all[0].check(os.MkdirAll(dir, 0o700))
	all[0].check(os.WriteFile(path, text, 0o600))
	return path
}

// sign creates a key and its certificate. The certificate is self-signed if ca has no certificate.
func (ca *CA) sign(template *x509.Certificate, lifetime time.Duration) *CA {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	ca.check(err)
	template.NotBefore = time.Now().Add(-Lifetime)
	template.NotAfter = time.Now().Add(lifetime)
	parent, signer := ca.cert, ca.key
	if parent == nil {
		parent, signer = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	ca.check(err)
	cert, err := x509.ParseCertificate(der)
	ca.check(err)
	signed := &CA{PEM: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), t: ca.t, cert: cert, key: key}
	if ca.cert != nil {
		signed.Chain = signed.PEM + ca.Chain
	}
	return signed
}

func (ca *CA) check(err error) {
	ca.t.Helper()
	if err != nil {
		ca.t.Fatal(err)
	}
}
