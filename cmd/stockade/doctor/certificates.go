package doctor

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"slices"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/internal/certs"
	"stockade/router/api"
	"stockade/router/diagnose"
)

const (
	renewalAdvice = "Renew the certificates on the machine that has ca.key, and copy them to the nodes and routers. " +
		"Renew http.crt, and any certificate from your own CA, with its issuer"
	renewalCommand = "stockade certs create /etc/stockade/certs # on the machine that has ca.key"
)

// certificateFailure returns the first of the errors that a failed certificate check has caused, or nil.
func (o *observations) certificateFailure(errs ...error) error {
	for _, err := range errs {
		_, isUnverified := errors.AsType[*tls.CertificateVerificationError](err)
		if isUnverified || o.isClientCertificateRejected(err) {
			return err
		}
	}
	return nil
}

// isClientCertificateRejected reports whether err means that a process does not trust the CA of doctor's certificate. A
// client presents no certificate to such a process, which then asks for a token.
func (o *observations) isClientCertificateRejected(err error) bool {
	problem, isProblem := errors.AsType[*admin.Problem](err)
	return isProblem && problem.Status == http.StatusUnauthorized && o.scheme == "https:" && admin.HasClientCertificate(o.http)
}

// checkCertificates reports failed certificate checks, certificates that expire soon, CAs that admit too many clients,
// and processes that also accept connections without TLS.
func checkCertificates(o *observations) (found []Finding) {
	for _, p := range o.processes() {
		if p.certificateErr != nil {
			found = append(found, o.describeCertificateFailure(&p))
		}
		end := p.metrics.sum("stockade_certificate_end_timestamp_seconds")
		if at := time.Unix(int64(end), 0); end > 0 && time.Until(at) < diagnose.CertExpiryWarning {
			level := levelWarning
			if time.Until(at) < diagnose.CertExpiryCritical {
				level = LevelProblem
			}
			f := newFinding(level, renewalAdvice, "a certificate used by %s %s is valid only until %s; TLS connections fail after that time",
				p.role, p.id, api.TimeOf(at))
			found = append(found, f.withRemedy("StockadeCertificateEnds", renewalCommand))
		}
		if p.metrics.sum("stockade_certificate_ancestor_trusted") > 0 {
			found = append(found, newFinding(levelWarning, "Keep only a CA that is dedicated to this cluster in that file, as docs/operations/security.md describes",
				"the ca.crt of %s %s contains a CA above the issuer of its certificate, so every CA below it can issue a certificate with full access", p.role, p.id))
		}
		if p.readiness.AcceptsPlain {
			found = append(found, newFinding(levelWarning, "Once all nodes, routers and clients use TLS, restart the "+p.role+" without --accept-plain",
				"%s %s also accepts connections without TLS", p.role, p.id))
		}
	}
	return found
}

// describeCertificateFailure returns the finding for a process with a certificateErr. The finding is only a warning if the
// failure may concern no client but this machine.
func (o *observations) describeCertificateFailure(p *processReport) Finding {
	f := newFinding(LevelProblem, "Copy the "+p.role+"'s current subdirectory from the machine that has ca.key, and check that this machine has the current ca.crt. "+
		"For a certificate in http.crt, install its root among this machine's CAs",
		"the certificate of %s %s cannot be verified (%v)", p.role, p.id, p.certificateErr)
	_, isWrongName := errors.AsType[x509.HostnameError](p.certificateErr)
	switch {
	case certs.IsExpiredError(p.certificateErr):
		f.Action = renewalAdvice
		return f.withRemedy("StockadeCertificateEnds", renewalCommand)
	case o.isClientCertificateRejected(p.certificateErr):
		f.Message = p.role + " " + p.id + " does not accept this machine's certificate"
	case isWrongName:
		f.Action = "Check that the " + p.role + " has its own subdirectory. If its address has changed, reissue its certificate on the machine that has ca.key"
	}
	// If the admin port has responded, a proxy may be in front of the data port. If no node has, this machine may lack their CA.
	isAnyNodeVerified := slices.ContainsFunc(o.nodes, func(n nodeReport) bool { return n.adminPortErr == nil })
	hasOtherCA := !isWrongName && p.metrics == nil && isAnyNodeVerified
	isCutOff := p.node != nil && len(o.nodesThatCannotReach(p.id)) > 0
	if !hasOtherCA && !isCutOff {
		f.Level = levelWarning
	}
	return f
}
