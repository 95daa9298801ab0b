package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file distinguishes the certificates of nodes and routers from the other certificates that a trusted CA may have
// issued, such as those of a company's laptops.

var errNotMember = errors.New("the certificate has no name that ends in " + nodeDNSNameSuffix + " or " + routerDNSNameSuffix)

// isMember reports whether a certificate has the name of a node or a router. That includes the wildcard name of all nodes.
func isMember(cert *x509.Certificate) bool {
	return slices.ContainsFunc(cert.DNSNames, func(name string) bool {
		name = strings.ToLower(name)
		return strings.HasSuffix(name, nodeDNSNameSuffix) || strings.HasSuffix(name, routerDNSNameSuffix)
	})
}

// IsFromMember reports whether the client of a connection has presented a verified certificate of a node or a router. It
// returns false if state is nil.
func IsFromMember(state *tls.ConnectionState) bool {
	return state != nil && len(state.VerifiedChains) > 0 && isMember(state.VerifiedChains[0][0])
}

// PresentsMemberCertificate reports whether a client with this configuration presents the certificate of a node or a
// router. It returns false if config is nil.
func PresentsMemberCertificate(config *tls.Config) bool {
	return config != nil && len(config.Certificates) > 0 && isMember(config.Certificates[0].Leaf)
}

// requireMember ends the handshake of a client that is neither a node nor a router.
func requireMember(state tls.ConnectionState) error {
	if !IsFromMember(&state) {
		return fmt.Errorf("only nodes and routers may use the peer port, but %w", errNotMember)
	}
	return nil
}

// SetNode declares that the certificates belong to the node with the given ID. It must precede any concurrent use.
func (c *Certs) SetNode(id string) { c.nodeName = id + nodeDNSNameSuffix }

// CheckOwnName returns an error if tls.crt lacks the name by which nodes recognize this process. A node needs the name from
// SetNode, and a router needs the name of any router or node.
func (c *Certs) CheckOwnName() error { return c.current.Load().checkOwnName(c.nodeName) }

func (s *certSet) checkOwnName(nodeName string) error {
	if nodeName != "" {
		return s.ownCert.Leaf.VerifyHostname(nodeName)
	}
	if !isMember(s.ownCert.Leaf) {
		return errNotMember
	}
	return nil
}
