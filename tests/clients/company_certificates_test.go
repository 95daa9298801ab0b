package clients

import (
	"net/http"
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/companyca"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestCompanyCertificates checks both recipes of the manual with every client. The clients trust only the company's root,
// which no node has in its ca.crt.
func TestCompanyCertificates(t *testing.T) {
	t.Parallel()
	needClients(t)
	root := companyca.NewRoot(t, "root")
	servers := root.NewIntermediate("servers", companyca.Lifetime)
	trusted := companyca.Trust(t.TempDir(), root)

	// The cluster's CA is not that of "stockade certs create", whose certificates cover the only available host name.
	withHTTPCert, own := t.TempDir(), companyca.NewRoot(t, "cluster")
	companyca.Trust(withHTTPCert, own)
	own.Issue(withHTTPCert, "tls", "a.node.stockade", "127.0.0.1")
	servers.Issue(withHTTPCert, "http", "localhost")

	withIntermediate, dedicated := t.TempDir(), servers.NewIntermediate("dedicated", companyca.Lifetime)
	companyca.Trust(withIntermediate, dedicated)
	dedicated.Issue(withIntermediate, "tls", "a.node.stockade", "127.0.0.1")

	var calls []conformanceCall
	for host, dir := range map[string]string{"localhost": withHTTPCert, "127.0.0.1": withIntermediate} {
		calls = append(calls, conformanceCall{
			Call: "reserve", With: map[string]any{"sku": "tee", "quantity": 1}, Nodes: []string{startSellingNode(t, dir, host)},
			Seconds: clitest.Timeout.Seconds(), CA: trusted,
		})
	}
	for name, install := range clientInstallers {
		t.Run(name, func(t *testing.T) {
			outcomes := install(&proctest.ShellDir{T: t, Dir: t.TempDir()})(t, trusted, calls)
			for i := range calls {
				if outcomes[i].Error != nil || outcomes[i].Response == nil {
					t.Errorf("reserving at %s returned %+v, want a reservation", calls[i].Nodes, outcomes[i])
				}
			}
		})
	}
}

// startSellingNode starts a single node that has the SKU tee, and returns the HTTPS URL of its data port at the given
// host. The node requires no token, because the runners of the clients send none.
func startSellingNode(t *testing.T, certsDir, host string) (url string) {
	t.Helper()
	node := proctest.StartNodeWithCerts(t, certsDir, "--accept-plain")
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, node.Ops, "/v1/skus/tee", "", map[string]any{"on_hand": 100})
	return "https://" + strings.Replace(node.HTTP, "127.0.0.1", host, 1)
}
