package doctor

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
)

// nodeCertificate is what a client presents when it runs on a node.
var nodeCertificate = []tls.Certificate{{Leaf: &x509.Certificate{DNSNames: []string{"a.node.stockade"}}}}

// TestCertificateFindings checks that a failed certificate check is reported as such, and not as a network problem.
func TestCertificateFindings(t *testing.T) {
	unknownCA := &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}
	expired := &tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.Expired}}
	wrongName := &tls.CertificateVerificationError{Err: x509.HostnameError{Certificate: new(x509.Certificate), Host: "x"}}
	unauthorized := &admin.Problem{Problem: api.Problem{Status: http.StatusUnauthorized}}
	cutOffC := func(o *observations) { o.nodes[0].clusterView.Nodes[2].Alive = false }
	const unverifiedC = " certs the certificate of node c cannot be verified"
	for name, tc := range map[string]struct {
		change func(*observations)
		want   []string // The level, the check and the start of the message of each finding that is not ok.
	}{
		"another CA": {func(o *observations) { o.nodes[2].adminPortErr = unknownCA }, []string{"problem" + unverifiedC}},
		"another CA after a restart": {func(o *observations) {
			cutOffC(o)
			o.nodes[2].adminPortErr = unknownCA
		}, []string{"problem" + unverifiedC}},
		"another CA on a node that seems down": {func(o *observations) {
			o.nodes[2].adminPortErr = unknownCA
			o.nodes[2].Alive, o.cluster.Nodes[2].Alive = false, false
		}, []string{"problem nodes Sales continue, but node c is down", "problem" + unverifiedC}},
		"this machine lacks the CA": {func(o *observations) {
			for i := range o.nodes {
				o.nodes[i].adminPortErr = unknownCA
			}
		}, []string{"warning certs the certificate of node a", "warning certs the certificate of node b", "warning" + unverifiedC}},
		"expired":           {func(o *observations) { o.nodes[2].adminPortErr = expired }, []string{"problem" + unverifiedC}},
		"a missing address": {func(o *observations) { o.nodes[2].dataPortErr = wrongName }, []string{"warning" + unverifiedC}},
		"another node's certificate": {func(o *observations) {
			cutOffC(o)
			o.nodes[2].adminPortErr = wrongName
		}, []string{"problem" + unverifiedC}},
		"a node that lacks the new CA": {func(o *observations) {
			o.http.Transport = &http.Transport{TLSClientConfig: &tls.Config{Certificates: nodeCertificate}}
			o.nodes[2].adminPortErr = unauthorized
		}, []string{"problem certs node c does not accept"}},
		"a proxy in front of the data port": {func(o *observations) { o.nodes[2].dataPortErr = unknownCA }, []string{"warning" + unverifiedC}},
		"a rejected token":                  {func(o *observations) { o.nodes[2].adminPortErr = unauthorized }, []string{"warning nodes node c is running"}},
		"a closed admin port and a missing address": {func(o *observations) {
			o.nodes[2].adminPortErr, o.nodes[2].dataPortErr = errors.New("connection refused"), wrongName
		}, []string{"warning nodes node c is running", "warning" + unverifiedC}},
		"a router with another CA": {func(o *observations) {
			o.cluster.Routers = []api.Router{{ID: "r1", Alive: true, Version: "1.0.0"}}
			o.routers = []routerReport{{Router: o.cluster.Routers[0], adminPortErr: unknownCA}}
		}, []string{"problem certs the certificate of router r1"}},
		"a trusted ancestor": {func(o *observations) {
			const series = "# TYPE stockade_certificate_ancestor_trusted gauge\nstockade_certificate_ancestor_trusted 1\n"
			o.nodes[2].metrics = readMetrics(t, healthyMetrics+series)
		}, []string{"warning certs the ca.crt of node c contains a CA above"}},
	} {
		o := healthyObservations(t)
		o.scheme, o.http = "https:", new(http.Client)
		tc.change(o)
		for i := range o.nodes {
			if o.nodes[i].adminPortErr != nil {
				o.nodes[i].metrics = nil
			}
		}
		found := slices.DeleteFunc(o.runChecks(), func(f Finding) bool { return f.Level == levelOK })
		matches := func(f Finding, want string) bool { return strings.HasPrefix(f.Level+" "+f.Check+" "+f.Message, want) }
		if !slices.EqualFunc(found, tc.want, matches) {
			t.Errorf("%s: the findings are %+v, want %q", name, found, tc.want)
		}
	}
}

func TestRejectedCertificateAtTheAdminURL(t *testing.T) {
	o := healthyObservations(t)
	o.scheme = "https:"
	o.http = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{Certificates: nodeCertificate}}}
	o.adminURLErrs = []error{&admin.Problem{Problem: api.Problem{Status: http.StatusUnauthorized}}}
	if found := o.runChecks()[0]; !strings.Contains(found.Action, "--certs") {
		t.Errorf("the first finding is %+v, want advice about --certs", found)
	}
}
