package certs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/testfile"
)

// copyCertificate replaces the certificate and the key in one member's directory with those of another member.
func copyCertificate(t *testing.T, ca *Authority, from, to string) {
	t.Helper()
	for _, name := range []string{certFile, keyFile} {
		content := testfile.Read(t, filepath.Join(ca.dir, from, name))
		check(t, os.WriteFile(filepath.Join(ca.dir, to, name), []byte(content), 0o600))
	}
}

func TestNodeKeepsItsCertificateUntilItExpires(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ca := newTestAuthority(t)
		_, err := ca.Issue(Member{Name: "a"}, time.Hour)
		check(t, err)
		a := openMember(t, ca, "a")
		a.SetNode("a")
		copyCertificate(t, ca, "b", "a")
		for range 2 {
			changed, err := a.Reload()
			if changed || err == nil || !strings.Contains(err.Error(), "not a.node.stockade") || a.CheckOwnName() != nil {
				t.Errorf("Reload with the certificate of b returned %v, %v, want no change and an error that names a", changed, err)
			}
		}
		time.Sleep(2 * time.Hour)
		if changed, err := a.Reload(); !changed || err != nil || a.CheckOwnName() == nil {
			t.Errorf("after the expiry, Reload returned %v, %v, want it to load the certificate of b", changed, err)
		}
	})
}

func TestReloadOfExpiredCertificateRepeatsItsError(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ca := newTestAuthority(t)
		a := openMember(t, ca, "a")
		_, err := ca.Issue(Member{Name: "a"}, time.Hour)
		check(t, err)
		time.Sleep(2 * time.Hour)
		_, first := a.Reload()
		time.Sleep(time.Minute)
		_, second := a.Reload()
		if !IsExpiredError(first) || !IsExpiredError(second) || first.Error() != second.Error() {
			t.Errorf("two reloads returned %v and %v, want the same expiry error", first, second)
		}
	})
}

func TestReloadAcceptsOtherNames(t *testing.T) {
	for name, tt := range map[string]struct{ node, from, to string }{
		"a wildcard for the node": {node: "a", from: wildcardNodeDir, to: "a"},
		"a router":                {from: "b", to: "r"},
		"a node that started with the wrong name": {node: "c", from: "b", to: "a"},
	} {
		ca := newTestAuthority(t)
		c := openMember(t, ca, tt.to)
		if tt.node != "" {
			c.SetNode(tt.node)
		}
		copyCertificate(t, ca, tt.from, tt.to)
		if changed, err := c.Reload(); !changed || err != nil {
			t.Errorf("%s: Reload returned %v, %v, want true, nil", name, changed, err)
		}
	}
}
