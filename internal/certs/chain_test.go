package certs

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"stockade/internal/testutil/companyca"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/testfile"
)

func TestExpiryCoversWholeChain(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		root := companyca.NewRoot(t, "root")
		shortLived := root.NewIntermediate("short-lived", time.Hour)
		for _, tt := range []struct {
			name       string
			tls, http  *companyca.CA
			extra      string // It is appended to http.crt.
			wantFile   string
			wantExpiry time.Duration
		}{
			{"an intermediate of tls.crt", shortLived, root, "", certFile, time.Hour},
			{"an intermediate of http.crt", root, shortLived, "", httpCertFile, time.Hour},
			{"an expired extra certificate", root, root, root.NewIntermediate("old", -time.Hour).PEM, httpCertFile, -time.Hour},
			{"an invalid extra certificate", root, shortLived, string(encodePEM("CERTIFICATE", []byte("x"))), httpCertFile, time.Hour},
		} {
			dir := t.TempDir()
			companyca.Trust(dir, root)
			tt.tls.Issue(dir, "tls", "a.node.stockade")
			tt.http.Issue(dir, "http", "stock.example.com")
			path := filepath.Join(dir, httpCertFile)
			check(t, os.WriteFile(path, []byte(testfile.Read(t, path)+tt.extra), 0o600))
			c, err := Open(dir, false)
			check(t, err)
			want := time.Now().Add(tt.wantExpiry).Truncate(time.Second)
			if !c.EarliestExpiry().Equal(want) || c.ExpiringFile() != tt.wantFile {
				t.Errorf("%s: the expiry is %v in %s, want %v in %s", tt.name, c.EarliestExpiry(), c.ExpiringFile(), want, tt.wantFile)
			}
		}
	})
}

func TestTrustsAncestorOfIssuer(t *testing.T) {
	root, own, next := companyca.NewRoot(t, "root"), companyca.NewRoot(t, "own"), companyca.NewRoot(t, "next")
	servers := root.NewIntermediate("servers", year)
	dedicated := servers.NewIntermediate("dedicated", year)
	withoutChain := *dedicated
	withoutChain.Chain = ""
	type cas = []*companyca.CA
	for _, tt := range []struct {
		name    string
		trusted cas
		issuer  *companyca.CA // The issuer of tls.crt. The issuer of http.crt is always servers.
		want    bool
	}{
		{"the cluster's own CA", cas{own}, own, false},
		{"a rotation", cas{next, own}, own, false},
		{"a dedicated intermediate", cas{dedicated}, dedicated, false},
		{"the root", cas{root}, dedicated, true},
		{"the root and the issuer", cas{root, dedicated}, dedicated, true},
		{"the issuer and its parent, without a chain in tls.crt", cas{dedicated, servers}, &withoutChain, true},
		{"the cluster's own CA and the root of http.crt", cas{own, root}, own, true},
	} {
		dir := t.TempDir()
		companyca.Trust(dir, tt.trusted...)
		tt.issuer.Issue(dir, "tls", "a.node.stockade")
		servers.Issue(dir, "http", "stock.example.com")
		c, err := Open(dir, false)
		check(t, err)
		if got := c.TrustsAncestorOfIssuer(); got != tt.want {
			t.Errorf("%s: TrustsAncestorOfIssuer returned %v, want %v", tt.name, got, tt.want)
		}
	}
}
