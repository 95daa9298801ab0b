package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"stockade/internal/atomicfile"
)

const (
	// authorityKeyFile holds the private key and the certificate of the newest CA.
	authorityKeyFile  = "ca.key"
	authorityLifetime = 10 * 365 * 24 * time.Hour
	// clockSkewAllowance is how far a certificate's validity is backdated, for machines whose clocks are behind.
	clockSkewAllowance = time.Hour
)

// WildcardNodeName is the member name of a wildcard certificate, for deployments in which all nodes share the same
// files.
const (
	WildcardNodeName = "*"
	wildcardNodeDir  = "nodes" // directory name for the WildcardNodeName certificate
)

// Member describes the node or router for which a certificate is issued.
type Member struct {
	Name      string
	IsRouter  bool
	Addresses []string // host names and IP addresses that clients use to reach it
}

// Authority manages a directory that holds a cluster's certificate authority (CA). Each member has a subdirectory
// in the layout that Open expects.
type Authority struct {
	dir        string
	cert       tls.Certificate
	trustedPEM []byte // content of trustedCAsFile
}

// ErrNoAuthority means that a directory has no file of a CA and no members, so that CreateAuthority can use it.
var ErrNoAuthority = errors.New("the directory has no CA")

// ErrNoAuthorityKey means that a directory has members and the certificates that they trust, but not the key of a trusted CA.
var ErrNoAuthorityKey = errors.New("the CA's key is missing")

// wrongMachineAdvice is the next step for an operator who has run a command on the wrong machine.
const wrongMachineAdvice = "run this command on the machine that has " + authorityKeyFile

// OpenAuthority opens the CA in dir. It never creates one. Its error wraps ErrNoAuthority or ErrNoAuthorityKey if they
// apply.
func OpenAuthority(dir string) (*Authority, error) {
	a := &Authority{dir: filepath.Clean(dir)}
	files, err := readFiles(a.dir, authorityKeyFile, trustedCAsFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, a.explainMissingKey()
	}
	if err != nil {
		return nil, err
	}
	a.trustedPEM = files[1]
	a.cert, err = tls.X509KeyPair(files[0], files[0])
	if err != nil {
		return nil, fmt.Errorf("%s must contain a key and its certificate: %w", filepath.Join(a.dir, authorityKeyFile), err)
	}
	if err := a.checkMembersAreTrusted(); err != nil {
		return nil, err
	}
	// The key is a stray one, or that of a removed CA, or RotateCA was interrupted. Only a rotation is safe in all cases.
	trusted, _ := parseCertificates(a.trustedPEM) // The previous check has parsed them too.
	if !slices.ContainsFunc(trusted, a.cert.Leaf.Equal) {
		return nil, fmt.Errorf(`cannot use %s, because %w (%s belongs to a CA that is not in %s): put the right file back, `+
			`or rotate the CA, as "stockade certs --help" describes`, a.dir, ErrNoAuthorityKey, authorityKeyFile, trustedCAsFile)
	}
	return a, nil
}

// checkMembersAreTrusted returns an error if a member's certificate is from none of the directory's CAs. Every change
// copies those CAs to the members, which would then trust neither each other nor their clients.
func (a *Authority) checkMembersAreTrusted() error {
	members, err := a.MemberDirs()
	if err != nil {
		return err
	}
	trusted, err := parseCertificates(a.trustedPEM)
	if err != nil {
		return fmt.Errorf("%s in %s: %w", trustedCAsFile, a.dir, err)
	}
	for _, dir := range members {
		own, err := readMemberCertificate(dir) // A damaged certificate can be replaced.
		if err == nil && !slices.ContainsFunc(trusted, func(ca *x509.Certificate) bool { return own.CheckSignatureFrom(ca) == nil }) {
			return fmt.Errorf("cannot use %s, because the certificate in %s is from a CA that is not in its %s: "+
				"copy %[3]s from that subdirectory, or delete the subdirectory if its certificate is not in use", a.dir, dir, trustedCAsFile)
		}
	}
	return nil
}

// explainMissingKey returns the error for a directory without authorityKeyFile, which depends on its other contents.
func (a *Authority) explainMissingKey() error {
	members, err := a.MemberDirs()
	if err != nil {
		return err
	}
	_, err = os.Stat(filepath.Join(a.dir, trustedCAsFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	hasTrustedCAs, hasMembers := err == nil, len(members) > 0
	switch {
	case hasTrustedCAs && hasMembers:
		return fmt.Errorf(`cannot use %s, because %w: %s; if that file is lost, rotate the CA, as "stockade certs --help" describes`,
			a.dir, ErrNoAuthorityKey, wrongMachineAdvice)
	case hasTrustedCAs:
		return fmt.Errorf("cannot use %s, because it has %s but no CA key, like the directory of a node or a client: %s, with that file's directory",
			a.dir, trustedCAsFile, wrongMachineAdvice)
	case hasMembers:
		return fmt.Errorf("cannot use %s, because it has certificates but not their CA, as on a node or a router: %s", a.dir, wrongMachineAdvice)
	}
	return fmt.Errorf(`cannot use %s, because %w: check the path, and %s; for a new cluster, run "stockade certs create"`,
		a.dir, ErrNoAuthority, wrongMachineAdvice)
}

// CreateAuthority creates the first CA in dir. It returns an error if dir already has a CA or members, because no
// running process would trust the new CA.
func CreateAuthority(dir string) (*Authority, error) {
	_, err := OpenAuthority(dir)
	if err == nil {
		return nil, fmt.Errorf("%s already has a CA", dir)
	}
	if !errors.Is(err, ErrNoAuthority) {
		return nil, err
	}
	a := &Authority{dir: filepath.Clean(dir)}
	return a, a.RotateCA()
}

// ReplaceLostAuthority is like RotateCA, for a directory for which OpenAuthority has returned ErrNoAuthorityKey.
func ReplaceLostAuthority(dir string) error {
	files, err := readFiles(dir, trustedCAsFile)
	if err != nil {
		return err
	}
	a := &Authority{dir: filepath.Clean(dir), trustedPEM: files[0]}
	if err := a.checkMembersAreTrusted(); err != nil {
		return err
	}
	return a.RotateCA()
}

// RotateCA creates a new CA, which issues all later certificates. The members continue to trust the previous CAs until
// DistrustOldCAs is called.
func (a *Authority) RotateCA() error {
	now := time.Now()
	cert, key, err := createCertificate(&x509.Certificate{
		Subject:   pkix.Name{CommonName: "Stockade cluster authority of " + now.UTC().Format(time.DateTime)},
		NotBefore: now.Add(-clockSkewAllowance), NotAfter: now.Add(authorityLifetime),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}, nil)
	if err == nil {
		err = atomicfile.MakeDir(a.dir)
	}
	if err == nil {
		err = atomicfile.WriteFile(filepath.Join(a.dir, authorityKeyFile), append(key, cert...))
	}
	if err != nil {
		return err
	}
	a.cert, err = tls.X509KeyPair(cert, key)
	if err != nil {
		return err
	}
	return a.writeTrustedCAs(append(cert, a.trustedPEM...))
}

// DistrustOldCAs removes all CAs except the newest from the trusted set. It returns an error if a member still has
// a certificate from an older CA.
func (a *Authority) DistrustOldCAs() error {
	members, err := a.MemberDirs()
	if err != nil {
		return err
	}
	for _, dir := range members {
		own, err := tls.LoadX509KeyPair(filepath.Join(dir, certFile), filepath.Join(dir, keyFile))
		if err == nil {
			err = own.Leaf.CheckSignatureFrom(a.cert.Leaf)
		}
		if err != nil {
			return fmt.Errorf("the certificate in %s was not issued by the newest CA; reissue and deploy it first: %w", dir, err)
		}
	}
	return a.writeTrustedCAs(encodePEM("CERTIFICATE", a.cert.Leaf.Raw))
}

// writeTrustedCAs writes the trusted CA certificates to the authority's directory and to each member's directory.
func (a *Authority) writeTrustedCAs(trustedPEM []byte) error {
	members, err := a.MemberDirs()
	if err != nil {
		return err
	}
	a.trustedPEM = trustedPEM
	for _, dir := range append(members, a.dir) {
		if err := atomicfile.WriteFile(filepath.Join(dir, trustedCAsFile), trustedPEM); err != nil {
			return err
		}
	}
	return nil
}

// MemberDirs returns the directories of the members that have certificates.
func (a *Authority) MemberDirs() (dirs []string, err error) {
	entries, err := os.ReadDir(a.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		dir := filepath.Join(a.dir, entry.Name())
		_, err := os.Lstat(filepath.Join(dir, certFile))
		if errors.Is(err, fs.ErrPermission) && entry.Name() != "lost+found" {
			return nil, fmt.Errorf("cannot check whether %s has a certificate (%w): run the command as the owner of that directory", dir, err)
		}
		if err == nil {
			dirs = append(dirs, dir)
		}
	}
	return dirs, err
}

// Issue creates or replaces the certificate of a member, and returns the member's directory.
func (a *Authority) Issue(m Member, lifetime time.Duration) (dir string, err error) {
	dir = a.MemberDir(m)
	return dir, a.signAndWrite(dir, m.certificateTemplate(), lifetime)
}

// certificateTemplate returns a certificate that has only the subject, the names and the addresses of the member.
func (m Member) certificateTemplate() *x509.Certificate {
	suffix := nodeDNSNameSuffix
	if m.IsRouter {
		suffix = routerDNSNameSuffix
	}
	cert := &x509.Certificate{
		Subject:     pkix.Name{CommonName: m.Name},
		DNSNames:    []string{m.Name + suffix, "localhost"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}
	for _, addr := range m.Addresses {
		if ip := net.ParseIP(addr); ip != nil {
			cert.IPAddresses = append(cert.IPAddresses, ip)
		} else {
			cert.DNSNames = append(cert.DNSNames, addr)
		}
	}
	return cert
}

// DroppedAddresses returns the host names and IP addresses that the member's current certificate covers, and that a
// certificate from Issue would not cover. It returns nil if the member has no readable certificate.
func (a *Authority) DroppedAddresses(m Member) []string {
	current, err := readMemberCertificate(a.MemberDir(m))
	if err != nil {
		return nil
	}
	addresses := slices.Clone(current.DNSNames)
	for _, ip := range current.IPAddresses {
		addresses = append(addresses, ip.String())
	}
	next := m.certificateTemplate()
	return slices.DeleteFunc(addresses, func(addr string) bool { return next.VerifyHostname(addr) == nil })
}

// MemberDir returns the directory of a member.
func (a *Authority) MemberDir(m Member) string {
	if m.Name == WildcardNodeName {
		return filepath.Join(a.dir, wildcardNodeDir)
	}
	return filepath.Join(a.dir, m.Name)
}

// Reissue replaces the certificate in a member's directory with a new one for the same names.
func (a *Authority) Reissue(dir string, lifetime time.Duration) error {
	old, err := readMemberCertificate(dir)
	if err != nil {
		return err
	}
	template := &x509.Certificate{Subject: old.Subject, DNSNames: old.DNSNames, IPAddresses: old.IPAddresses}
	return a.signAndWrite(dir, template, lifetime)
}

func readMemberCertificate(dir string) (*x509.Certificate, error) {
	text, err := os.ReadFile(filepath.Join(dir, certFile))
	if err != nil {
		return nil, err
	}
	chain, err := parseCertificates(text)
	if err != nil {
		return nil, fmt.Errorf("%s in %s: %w", certFile, dir, err)
	}
	return chain[0], nil
}

// signAndWrite issues a certificate from the template cert, and writes it to dir with its key and the trusted CAs.
func (a *Authority) signAndWrite(dir string, cert *x509.Certificate, lifetime time.Duration) error {
	now := time.Now()
	cert.NotBefore, cert.NotAfter = now.Add(-clockSkewAllowance), now.Add(lifetime)
	cert.KeyUsage = x509.KeyUsageDigitalSignature
	cert.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	if end := a.cert.Leaf.NotAfter; cert.NotAfter.After(end) {
		return fmt.Errorf("the CA expires on %s, before the new certificate would: renew the CA first", end.Format(time.DateOnly))
	}
	text, key, err := createCertificate(cert, &a.cert)
	if err != nil {
		return err
	}
	if err := atomicfile.MakeDir(dir); err != nil {
		return err
	}
	for name, content := range map[string][]byte{trustedCAsFile: a.trustedPEM, keyFile: key, certFile: text} {
		if err := atomicfile.WriteFile(filepath.Join(dir, name), content); err != nil {
			return err
		}
	}
	return nil
}

// createCertificate generates a key and a certificate for it, signed by ca. If ca is nil, the certificate is
// self-signed.
func createCertificate(cert *x509.Certificate, ca *tls.Certificate) (certPEM, keyPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	parent, signer := cert, any(key)
	if ca != nil {
		parent, signer = ca.Leaf, ca.PrivateKey
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, parent, key.Public(), signer)
	if err != nil {
		return nil, nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	return encodePEM("CERTIFICATE", der), encodePEM("PRIVATE KEY", private), err
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// IsCertificateFile reports whether path is a certificate or a key in the directory of a CA or of a member.
func IsCertificateFile(path string) bool {
	_, err := os.Stat(filepath.Join(filepath.Dir(path), trustedCAsFile))
	names := []string{authorityKeyFile, trustedCAsFile, certFile, keyFile, httpCertFile, httpKeyFile}
	return err == nil && slices.Contains(names, filepath.Base(path))
}
