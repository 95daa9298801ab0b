package server

import (
	"errors"
	"log/slog"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/cmd/stockade/settings"
	"stockade/internal/certs"
	"stockade/internal/rejectlog"
	"stockade/shard/transport/peerport"
)

var (
	errPlainOnly    = errors.New("--accept-plain requires --certs DIR, because it allows connections without TLS in addition to TLS connections")
	errBothSecurity = errors.New("--insecure and --certs are mutually exclusive: remove one of them, or use --certs with --accept-plain while you migrate a cluster to TLS")
)

// openCerts reads the certificates that a node or a router is given; nil: there are none.
func openCerts(s settings.Values) (*certs.Certs, error) {
	dir, plain := s.Text("certs"), s.Yes("accept-plain")
	switch {
	case dir == "" && plain:
		return nil, errPlainOnly
	case dir == "":
		return nil, nil
	case s.Yes("insecure"):
		return nil, errBothSecurity
	}
	return certs.Open(dir, plain)
}

// security is how the ports of a service are secured: by TLS if there are certificates.
type security struct {
	certs   *certs.Certs // nil: by nothing
	log     *slog.Logger
	told    *rejectlog.Log
	refused *prometheus.CounterVec
}

// Why a connection was refused.
const (
	refusedSilent    = "silent"
	refusedBusy      = "busy"
	refusedHandshake = "handshake"
)

func newSecurity(c *certs.Certs, r prometheus.Registerer, log *slog.Logger) *security {
	s := &security{certs: c, log: log, told: rejectlog.NewLog(log), refused: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "stockade_tls_refused_total",
		Help: "Connections rejected during the TLS handshake. Values of `why`: `silent` (the client sent nothing), `handshake` (no TLS or no valid certificate) and `busy` (too many pending handshakes).",
	}, []string{"port", "why"})}
	ends := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "stockade_certificate_end_timestamp_seconds",
		Help: "Earliest expiry time of this process's certificates and CA certificates, as a Unix timestamp. 0 if the process has no certificates.",
	}, func() float64 {
		if c == nil {
			return 0
		}
		return float64(c.Ends().Unix())
	})
	r.MustRegister(s.refused, ends)
	return s
}

// refuse notes connections to a port that were closed.
func (s *security) refuse(port string) func(from net.Addr, why error) {
	return func(from net.Addr, why error) {
		reason := refusedHandshake
		switch {
		case errors.Is(why, certs.ErrSilent):
			reason = refusedSilent
		case errors.Is(why, certs.ErrBusy):
			reason = refusedBusy
		}
		s.refused.WithLabelValues(port, reason).Inc()
		if reason != refusedSilent {
			s.told.Refused(port, from, why)
		}
	}
}

// http secures the listener of an HTTP port.
func (s *security) http(port string, l net.Listener) net.Listener {
	if s.certs == nil {
		return l
	}
	return s.certs.Listen(l, certs.HTTP, s.refuse(port))
}

// covers warns when clients that follow the cluster would not trust an address that they are given.
func (s *security) covers(addresses ...string) {
	for _, addr := range addresses {
		host, _, _ := net.SplitHostPort(addr)
		if err := s.certs.Covers(host); err != nil {
			s.log.Warn("the certificate does not cover an advertised address, so clients cannot connect to it; reissue the certificate with this address, or set --http-advertise and --ops-advertise to addresses that it covers", "address", addr, "error", err)
		}
	}
}

// peers is the network between nodes, with the open peer port if there is one.
func (s *security) peers(l net.Listener) peerport.TCP {
	return peerport.TCP{Certs: s.certs, Refused: s.refuse("peer"), Listener: l}
}
