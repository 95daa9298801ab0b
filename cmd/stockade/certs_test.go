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

// TestCertificateRenewal: a name alone is one of those that are there, whose addresses stay. A typing mistake makes none.
func TestCertificateRenewal(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	runCLI(t, "certs", "make", dir, "a=a.shop", "b=10.0.0.2").Expect(t, exitOK)
	before := testfile.Read(t, filepath.Join(dir, "b", "tls.crt"))
	runCLI(t, "certs", "make", dir, "a", "x").Expect(t, exitError, "x has no certificate to renew", "x=10.0.0.9")
	if r := runCLI(t, "certs", "make", dir, "a"); r.Stdout != filepath.Join(dir, "a")+"\n" {
		t.Errorf("%+v", r)
	}
	renewed, err := certs.Open(filepath.Join(dir, "a"), false)
	if err != nil || renewed.Covers("a.shop") != nil || renewed.Covers("10.0.0.2") == nil {
		t.Errorf("%v; a.shop: %v", err, renewed.Covers("a.shop"))
	}
	if _, err := os.Stat(filepath.Join(dir, "x")); err == nil || testfile.Read(t, filepath.Join(dir, "b", "tls.crt")) != before {
		t.Error("others were made too")
	}
}

func TestExpiredCertificateAdvice(t *testing.T) {
	if advice := admin.WrongSetting(&tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.Expired}}); !strings.Contains(advice, "stockade certs create") {
		t.Error(advice)
	}
}
