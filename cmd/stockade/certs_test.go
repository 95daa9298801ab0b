package main

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/cmd/stockade/admin"
	"stockade/internal/certs"
	"stockade/internal/testutil/testfile"
)

// TestCertificateRenewal checks that a name without addresses renews an existing certificate for the same
// addresses. A misspelled name must not create a certificate.
func TestCertificateRenewal(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	runCLI(t, "certs", "make", dir, "a=a.shop", "b=10.0.0.2").ExpectCodeAndStderr(t, exitOK)
	before := testfile.Read(t, filepath.Join(dir, "b", "tls.crt"))
	runCLI(t, "certs", "make", dir, "a", "x").ExpectCodeAndStderr(t, exitError, "x has no certificate to renew", "x=10.0.0.9")
	if r := runCLI(t, "certs", "make", dir, "a"); r.Stdout != filepath.Join(dir, "a")+"\n" {
		t.Errorf("renewing a returned %+v, want only the directory of a", r)
	}
	renewed, err := certs.Open(filepath.Join(dir, "a"), false)
	if err != nil || renewed.CheckHTTPCertCoversHost("a.shop") != nil || renewed.CheckHTTPCertCoversHost("10.0.0.2") == nil {
		t.Errorf("opening the renewed certificate returned %v and Covers(a.shop) returned %v, want it to cover only a.shop", err, renewed.CheckHTTPCertCoversHost("a.shop"))
	}
	if _, err := os.Stat(filepath.Join(dir, "x")); err == nil || testfile.Read(t, filepath.Join(dir, "b", "tls.crt")) != before {
		t.Error("the certificate of b or x was issued too, want only that of a")
	}
}

func TestExpiredCertificateAdvice(t *testing.T) {
	if advice := admin.TLSAdvice(&tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.Expired}}); !strings.Contains(advice, "stockade certs create") {
		t.Errorf("the advice for an expired certificate is %q, want it to name stockade certs create", advice)
	}
}

func TestNewCANamesWhatToReload(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	runCLI(t, "certs", "create", dir, "a").ExpectCodeAndStderr(t, exitOK)
	out := runCLI(t, "certs", "add-authority", dir).Stdout
	for _, want := range []string{"reload haproxy", "Applications", "Backup jobs", "Prometheus", "exporters", "Browsers"} {
		if !strings.Contains(out, want) {
			t.Errorf("add-authority printed %q, want it to name %q", out, want)
		}
	}
}
