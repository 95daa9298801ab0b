package server

import (
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/cmd/stockade/settings"
	"stockade/internal/certs"
	"stockade/internal/rejectlog"
	"stockade/shard/transport/peerport"
)

var (
	errAcceptPlainWithoutCerts = errors.New("--accept-plain requires --certs DIR, because it allows connections without TLS in addition to TLS connections")
	errInsecureWithCerts       = errors.New("--insecure and --certs are mutually exclusive: remove one of them, or use --certs with --accept-plain while you migrate a cluster to TLS")
)

// openCerts loads the certificates in --certs. It returns nil if --certs is not set.
func openCerts(s settings.Values) (*certs.Certs, error) {
	dir, plain := s.Text("certs"), s.Bool("accept-plain")
	switch {
	case dir == "" && plain:
		return nil, errAcceptPlainWithoutCerts
	case dir == "":
		return nil, nil
	case s.Bool("insecure"):
		return nil, errInsecureWithCerts
	}
	return certs.Open(dir, plain)
}

// portSecurity applies TLS to a service's ports if there are certificates. It counts and logs rejected connections.
type portSecurity struct {
	certs      *certs.Certs // Nil if the ports do not use TLS.
	log        *slog.Logger
	rejectLog  *rejectlog.Log
	rejections *prometheus.CounterVec
	waitTime   *prometheus.CounterVec

	advertisedAddrs atomic.Pointer[[]string] // The HTTP addresses of a node. Nil for a router, and before the start.
	loggedExpiry    time.Time                // The expiry time that reloadCerts last logged.
}

// The values of the "why" label of stockade_tls_refused_total.
const (
	tlsRejectClientSilent      = "silent"
	tlsRejectTooManyHandshakes = "busy"
	tlsRejectHandshakeFailed   = "handshake"
)

func newPortSecurity(c *certs.Certs, r prometheus.Registerer, log *slog.Logger) *portSecurity {
	s := &portSecurity{certs: c, log: log, rejectLog: rejectlog.NewLog(log)}
	s.rejections = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "stockade_tls_refused_total",
		Help: "Connections rejected during the TLS handshake. Values of `why`: `silent` (the client left or stopped sending), `handshake` (no TLS or no valid certificate) and `busy` (the handshake waited too long for CPU time).",
	}, []string{"port", "why"})
	s.waitTime = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "stockade_tls_handshake_wait_seconds_total",
		Help: "Total time that new connections have waited for CPU time for their TLS handshakes. Its rate is the average number of waiting connections.",
	}, []string{"port"})
	expiry := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "stockade_certificate_end_timestamp_seconds",
		Help: "Earliest expiry time of this process's certificates, their intermediates and its CA certificates, as a Unix timestamp. 0 if the process has no certificates.",
	}, func() float64 {
		if c == nil {
			return 0
		}
		return float64(c.EarliestExpiry().Unix())
	})
	trustsAncestor := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "stockade_certificate_ancestor_trusted",
		Help: "1 if this process's `ca.crt` contains a CA above the issuer of `tls.crt` or `http.crt`, such as a company's root. Every CA below it can issue a certificate with full access.",
	}, func() float64 {
		if c.TrustsAncestorOfIssuer() {
			return 1
		}
		return 0
	})
	r.MustRegister(s.rejections, s.waitTime, expiry, trustsAncestor)
	return s
}

// portObserver implements certs.Observer for one port.
type portObserver struct {
	security *portSecurity
	port     string
	waitTime prometheus.Counter
}

func (s *portSecurity) newObserver(port string) portObserver {
	return portObserver{security: s, port: port, waitTime: s.waitTime.WithLabelValues(port)}
}

// HandshakeWaited adds the wait to the port's metric.
func (o portObserver) HandshakeWaited(wait time.Duration) { o.waitTime.Add(wait.Seconds()) }

// ConnectionRejected counts the rejection. It also logs the rejection, unless the client was silent.
func (o portObserver) ConnectionRejected(from net.Addr, cause error) {
	reason := tlsRejectHandshakeFailed
	switch {
	case errors.Is(cause, certs.ErrNoHandshake):
		reason = tlsRejectClientSilent
	case errors.Is(cause, certs.ErrTooManyHandshakes):
		reason = tlsRejectTooManyHandshakes
	}
	o.security.rejections.WithLabelValues(o.port, reason).Inc()
	if reason != tlsRejectClientSilent {
		o.security.rejectLog.LogOncePerHost(o.port, from, cause)
	}
}

// wrapHTTPListener adds TLS to the listener of an HTTP port. It returns l unchanged if there are no certificates. The port
// completes a handshake only while isOpen returns true.
func (s *portSecurity) wrapHTTPListener(port string, l net.Listener, isOpen func() bool) net.Listener {
	if s.certs == nil {
		return l
	}
	return s.certs.ListenWhileOpen(l, certs.HTTPPort, s.newObserver(port), isOpen)
}

// peerNetwork returns the network for connections to and from nodes. l is the listener of the peer port, or nil for
// a standalone router.
func (s *portSecurity) peerNetwork(l net.Listener) peerport.TCP {
	return peerport.TCP{Certs: s.certs, TLSObserver: s.newObserver("peer"), Listener: l}
}
