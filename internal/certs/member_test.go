package certs

import (
	"errors"
	"testing"

	"stockade/internal/testutil/companyca"
	"stockade/internal/testutil/simtime"
)

// openIssued returns the certificates of a process whose certificate has the given name.
func openIssued(t *testing.T, ca *companyca.CA, name string) *Certs {
	t.Helper()
	dir := t.TempDir()
	companyca.Trust(dir, ca)
	ca.Issue(dir, "tls", name)
	c, err := Open(dir, false)
	check(t, err)
	c.cpu = fakeCPU(1, 0, 0)
	return c
}

func TestPeerPortAdmitsOnlyMembers(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		root := companyca.NewRoot(t, "root")
		port, shut := listen(t, openIssued(t, root, "b.node.stockade"), PeerPort)
		defer shut()
		for name, want := range map[string]bool{
			"a.node.stockade":         true,
			"*.node.stockade":         true,
			"R.Router.Stockade":       true,
			"laptop.example.com":      false,
			"node.stockade":           false,
			"a.node.stockade.example": false,
		} {
			client := openIssued(t, root, name)
			near, far, err := port.connect(t, client, "b")
			if err == nil {
				_, _ = near.Close(), far.Close()
			}
			if isAdmitted := err == nil; isAdmitted != want {
				t.Errorf("connecting as %s returned %v, want success: %v", name, err, want)
			}
			if err := client.CheckOwnName(); (err == nil) != want {
				t.Errorf("CheckOwnName of the router %s returned %v, want success: %v", name, err, want)
			}
		}
	})
}

func TestRouterKeepsItsMemberCertificate(t *testing.T) {
	root := companyca.NewRoot(t, "root")
	router := openIssued(t, root, "r.router.stockade")
	root.Issue(router.dir, "tls", "stock.example.com")
	if changed, err := router.Reload(); changed || !errors.Is(err, errNotMember) {
		t.Errorf("Reload returned %v, %v, want no change and %v", changed, err, errNotMember)
	}
}
