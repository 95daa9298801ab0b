package e2e

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"stockade/internal/certs"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// shopRequestsPerSecond is the rate limit of the shop's API token.
const shopRequestsPerSecond = 200

// secureCluster is a cluster that requires TLS and API tokens.
type secureCluster struct {
	*testCluster
	caFile     string // the CA certificate, in a directory that has no other certificate
	tls        *tls.Config
	shopToken  string
	readToken  string
	staffToken string
	asStaff    *http.Client
	asShop     *http.Client
}

// startClusterWithoutTokens starts a cluster with TLS that has not grown yet. The flags override the usual settings of
// the nodes.
func startClusterWithoutTokens(t *testing.T, l layout, flags ...string) *secureCluster {
	t.Helper()
	// The retention period outlasts the longest run, because the final checks read every reservation.
	flags = append([]string{"--in-use", strconv.Itoa(l.initialShards()), "--retention", "2h"}, flags...)
	c := &secureCluster{testCluster: newTestCluster(t, l, flags...)}
	certsDir := filepath.Join(t.TempDir(), "certs")
	createCertificates(t, certsDir, c.processes())
	for _, p := range c.processes() {
		p.Args = append(p.Args, "--certs", filepath.Join(certsDir, p.ID))
	}
	c.scheme = "https"
	c.adminFlags = []string{"--certs", filepath.Join(certsDir, "n1")}
	c.start(t)

	c.caFile = testfile.Write(t, "ca.crt", testfile.Read(t, filepath.Join(certsDir, "n1", "ca.crt")))
	var err error
	if c.tls, err = certs.ClientTLSConfig(filepath.Dir(c.caFile)); err != nil {
		t.Fatal(err)
	}
	return c
}

// startSecureCluster is like startClusterWithoutTokens, and creates a token for each role in the sale.
func startSecureCluster(t *testing.T, l layout, flags ...string) *secureCluster {
	t.Helper()
	c := startClusterWithoutTokens(t, l, flags...)
	createToken := func(args ...string) string {
		return c.runCommand(t, append([]string{"token", "create"}, args...)...)
	}
	c.asAdmin = c.newHTTPClient(t, createToken("operator", "--role", "admin"))
	c.shopToken = createToken("shop", "--role", "sell", "--requests-per-second", strconv.Itoa(shopRequestsPerSecond))
	c.readToken = createToken("exporter", "--role", "read")
	c.staffToken = createToken("staff", "--role", "staff")
	c.asStaff = c.newHTTPClient(t, c.staffToken)
	c.asShop = c.newHTTPClient(t, c.shopToken)
	c.waitForStaffToken(t)
	return c
}

// waitForStaffToken waits until all processes accept the staff's token. They then also have all earlier tokens.
func (c *secureCluster) waitForStaffToken(t *testing.T) {
	t.Helper()
	for _, p := range slices.Concat(c.nodes, c.routers) {
		await.Eventually(t, p.ID+" accepts the staff's token", func() error {
			resp, err := apitest.CallWith(c.asStaff, http.MethodGet, p.Ops, "/v1/cluster", "", nil)
			return decodeSuccess(resp, err, new(api.Cluster))
		})
	}
}

// secureTransport sends every request over TLS and with an API token.
type secureTransport struct {
	*http.Transport
	token string
}

func (s secureTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	req.URL.Scheme = "https"
	req.Header.Set("Authorization", "Bearer "+s.token)
	return s.Transport.RoundTrip(req)
}

func (c *secureCluster) newHTTPClient(t *testing.T, token string) *http.Client {
	transport := &http.Transport{TLSClientConfig: c.tls, MaxIdleConnsPerHost: 32}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Timeout: clitest.Timeout, Transport: secureTransport{transport, token}}
}

// dataURLs returns the URL of each target's data port.
func (c *secureCluster) dataURLs() []string {
	var urls []string
	for _, p := range c.targets() {
		urls = append(urls, "https://"+p.HTTP)
	}
	return urls
}

func dataPort(node *proctest.Process) string  { return node.HTTP }
func adminPort(node *proctest.Process) string { return node.Ops }

// call sends a request as staff, and tries one target after another until the response is final.
func (c *secureCluster) call(port func(*proctest.Process) string, method, path, key string, body any) (apitest.Response, error) {
	return sendWithRetries(c.targets(), 0, clitest.Timeout, func(node *proctest.Process) (apitest.Response, error) {
		return apitest.CallWith(c.asStaff, method, port(node), path, key, body)
	})
}

// get decodes the resource at path into result.
func (c *secureCluster) get(port func(*proctest.Process) string, path string, result any) error {
	resp, err := c.call(port, http.MethodGet, path, "", nil)
	return decodeSuccess(resp, err, result)
}

// mustGet is like get, but fails the test on an error.
func (c *secureCluster) mustGet(t *testing.T, port func(*proctest.Process) string, path string, result any) {
	t.Helper()
	if err := c.get(port, path, result); err != nil {
		t.Fatalf("GET %s: %v", path, err)
	}
}

// administer sends a change to the admin port, and repeats it until every shard has applied it.
func (c *secureCluster) administer(t *testing.T, method, path string, body any) {
	t.Helper()
	key := client.NewKey()
	await.Eventually(t, method+" "+path+" takes effect", func() error {
		var effect api.Effect
		resp, err := c.call(adminPort, method, path, key, body)
		if err := decodeSuccess(resp, err, &effect); err != nil {
			t.Fatalf("%s %s: %v", method, path, err)
		}
		if len(effect.PendingShards) > 0 {
			return fmt.Errorf("the shards %v are pending", effect.PendingShards)
		}
		return nil
	})
}

// waitForLeader waits until a shard is led by a running node. It returns that node.
func (c *secureCluster) waitForLeader(t *testing.T, shard int) (leader *proctest.Process) {
	t.Helper()
	await.Eventually(t, fmt.Sprint("a running node leads shard ", shard), func() error {
		var view api.Cluster
		c.mustGet(t, adminPort, "/v1/cluster", &view)
		for _, node := range c.nodes {
			if id := view.Shards[shard].Leader; id != nil && *id == node.ID && node.IsRunning() {
				leader = node
				return nil
			}
		}
		return errors.New("an election is in progress")
	})
	return leader
}

// reservationsOf returns the open and the ended reservations of a buyer.
func (c *secureCluster) reservationsOf(t *testing.T, buyer string) []api.Reservation {
	t.Helper()
	var page struct{ Data []api.Reservation }
	c.mustGet(t, adminPort, "/v1/reservations?ended=1&buyer="+buyer, &page)
	return page.Data
}

// queueLength returns the number of requests in the wait queue of a SKU.
func (c *secureCluster) queueLength(sku string) (length int64, err error) {
	var availability api.Availability
	err = c.get(dataPort, "/v1/skus/"+sku+"/availability?consistency=strong", &availability)
	for _, shard := range availability.Shards {
		length += int64(shard.Waiting)
	}
	return length, err
}

// decodeSuccess decodes the body of a response into result. It returns an error unless the request succeeded.
func decodeSuccess(resp apitest.Response, err error, result any) error {
	if err != nil {
		return err
	}
	if resp.Status >= http.StatusMultipleChoices {
		return fmt.Errorf("status %d: %s", resp.Status, resp.Body)
	}
	return json.Unmarshal(resp.Body, result)
}
