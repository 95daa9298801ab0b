package server

import (
	"net"
	"time"

	"stockade/internal/certs"
)

// reloadCerts loads changed certificates for Service.reloadPeriodically, and logs their problems.
func (s *portSecurity) reloadCerts() (logAttrs []any, err error) {
	changed, err := s.certs.Reload()
	end := s.certs.EarliestExpiry()
	if time.Now().After(end) && !end.Equal(s.loggedExpiry) {
		s.loggedExpiry = end
		s.log.Error("new connections can fail: "+certs.ErrExpired.Error(), "end", end, "file", s.certs.ExpiringFile())
	}
	if !changed {
		return nil, err
	}
	s.warnOfWrongCerts()
	s.warnIfCertOmitsHosts()
	return []any{"end", end}, nil
}

// warnOfWrongCerts logs a warning if the certificates admit too many clients, or no peers.
func (s *portSecurity) warnOfWrongCerts() {
	if s.certs.TrustsAncestorOfIssuer() {
		s.log.Warn("ca.crt contains a CA above the issuer of this process's certificate, so every CA below it can issue a certificate with full access; " +
			"keep only a CA that is dedicated to this cluster in ca.crt")
	}
	if err := s.certs.CheckOwnName(); err != nil {
		s.log.Warn("tls.crt is not this process's certificate, so its connections to and from nodes fail; "+
			"copy its own subdirectory to its --certs directory", "error", err)
	}
}

// setAdvertisedAddrs records the addresses that the certificates must cover, now and after each reload.
func (s *portSecurity) setAdvertisedAddrs(addresses ...string) {
	s.advertisedAddrs.Store(&addresses)
	s.warnIfCertOmitsHosts()
}

// warnIfCertOmitsHosts logs a warning for each advertised address that the certificate does not cover. Clients that
// discover such an address cannot connect to it.
func (s *portSecurity) warnIfCertOmitsHosts() {
	addresses := s.advertisedAddrs.Load()
	if addresses == nil {
		return
	}
	for _, addr := range *addresses {
		host, _, _ := net.SplitHostPort(addr)
		if err := s.certs.CheckHTTPCertCoversHost(host); err != nil {
			s.log.Warn("the certificate does not cover an advertised address, so clients cannot connect to it; reissue the certificate with this address, or set --http-advertise and --ops-advertise to addresses that it covers", "address", addr, "error", err)
		}
	}
}
