package cli

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/apitest"
)

func TestNode(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	first := clitest.WithFreePortFlags("node", "--data-dir", dir)
	runCLI(t, first...).ExpectCodeAndStderr(t, exitError, dir, "--id ID")
	runCLI(t, append(first, "--id", "a")...).ExpectCodeAndStderr(t, exitError, "--initial-cluster")
	if err := os.RemoveAll(dir); err != nil { // the second attempt has stored the ID
		t.Fatal(err)
	}
	r := startCLI(t, append(first, "--id", "a", "--initial-cluster", "a=127.0.0.1:1", "--shards", "2")...)
	apitest.MustCall(t, http.StatusNotFound, http.MethodPost, r.addrs.HTTP, "/v1/reservations", "", map[string]any{"sku": "none", "quantity": 1})
	runCLI(t, first...).ExpectCodeAndStderr(t, exitError, dir, "in use")
	r.stop(t, exitOK)
	for _, msg := range []string{"msg=ready", "msg=stopping", "msg=stopped", "unless you have already removed"} {
		if !strings.Contains(r.stderr.String(), msg) {
			t.Errorf("the log has no %s: %s", msg, r.stderr)
		}
	}
	startCLI(t, first...).stop(t, exitOK)
	runCLI(t, append(first, "--id", "b")...).ExpectCodeAndStderr(t, exitError, dir, `node "a"`, "--id a")
	runCLI(t, append(first, "--initial-cluster", "a=127.0.0.1:1,b=127.0.0.1:2")...).ExpectCodeAndStderr(t, exitError, "--initial-cluster")
}

func TestNodeUsage(t *testing.T) {
	runCLI(t, "node").ExpectCodeAndStderr(t, exitError, "--data-dir DIR")
	runCLI(t, "router").ExpectCodeAndStderr(t, exitError, "--join ADDR", "--initial-cluster ID=PEER_ADDR")
	runCLI(t, "router", "--join", "10.0.0.1").ExpectCodeAndStderr(t, exitError, "--join", "HOST:PORT")
	runCLI(t, "router", "--initial-cluster", "a=127.0.0.1:1", "--gossip", "127.0.0.1:0").ExpectCodeAndStderr(t, exitError, "--join ADDR")
	runCLI(t, "router", "--join", "127.0.0.1:1", "--gossip", "0.0.0.0:0").ExpectCodeAndStderr(t, exitError, "--gossip 0.0.0.0:0", "--gossip-key-file", "--insecure")
	runCLI(t, "router", "--join", "127.0.0.1:1", "--gossip-allow", "10.0.0.0").ExpectCodeAndStderr(t, exitError, "--gossip-allow", "10.0.0.0/8")
	runCLI(t, "router", "--join", "127.0.0.1:1", "--gossip-key-file", "/nowhere").ExpectCodeAndStderr(t, exitError, "/nowhere")
	runCLI(t, "node", "--data-dir", t.TempDir(), "--peer", "0.0.0.0:0").ExpectCodeAndStderr(t, exitError, "--peer 0.0.0.0:0", "--insecure")
	alone := []string{"node", "--id", "a", "--data-dir", filepath.Join(t.TempDir(), "data"), "--initial-cluster"}
	runCLI(t, append(alone, "a=192.0.2.7:8402")...).ExpectCodeAndStderr(t, exitError, "--peer 192.0.2.7:8402", "--insecure")
	runCLI(t, append(alone, "a=127.0.0.1:1,b=127.0.0.1:2", "--join", "127.0.0.1:9")...).ExpectCodeAndStderr(t, exitError, "127.0.0.1:2", "peer address of node b", "--gossip ADDR")
	foreign := t.TempDir()
	if err := os.WriteFile(filepath.Join(foreign, "thesis.txt"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	runCLI(t, clitest.WithFreePortFlags("node", "--id", "a", "--data-dir", foreign, "--initial-cluster", "a=127.0.0.1:1")...).
		ExpectCodeAndStderr(t, exitError, foreign, "thesis.txt", "--data-dir")
}

// TestRouter reserves through two standalone routers, one started with --initial-cluster and one with --join. Each
// list includes an unreachable address. The same idempotency key must return the same reservation through every
// router.
func TestRouter(t *testing.T) {
	dev := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1", "--gossip", "127.0.0.1:0")...).addrs
	want := apitest.ReserveOne(t, dev.HTTP, "demo", "key").ID
	for _, discoveryFlags := range [][]string{
		{"--initial-cluster", "n1=" + dev.Peer + ",gone=127.0.0.1:1"}, {"--join", "127.0.0.1:1," + dev.Gossip},
	} {
		router := startCLI(t, append(discoveryFlags, "router", "--http", "127.0.0.1:0", "--ops", "127.0.0.1:0", "--log-format", "json")...)
		if got := apitest.ReserveOne(t, router.addrs.HTTP, "demo", "key").ID; got != want {
			t.Errorf("router %v: got reservation %s, want %s", discoveryFlags, got, want)
		}
		router.stop(t, exitOK)
		if !strings.Contains(router.stderr.String(), `"msg":"stopped"`) {
			t.Errorf("the log is not JSON: %s", router.stderr)
		}
	}
}

// TestTokens creates, changes and revokes API tokens. After the first token exists, every port of the node and of a
// standalone router must require one. The commands read their token from a file.
func TestTokens(t *testing.T) {
	dev := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs
	router := startCLI(t, "router", "--http", "127.0.0.1:0", "--ops", "127.0.0.1:0", "--initial-cluster", "n1="+dev.Peer).addrs
	token := func(args ...string) clitest.Result {
		t.Helper()
		r := runCLI(t, append([]string{"token", "--ops-url", "http://" + router.Ops}, args...)...)
		r.ExpectCodeAndStderr(t, exitOK)
		return r
	}
	runCLI(t, "token", "create", "shop", "--role", "admin", "--sku-prefix", "shop", "--ops-url", "http://"+router.Ops).ExpectCodeAndStderr(t, exitError, "without a SKU prefix")
	file := testfile.Write(t, "token", token("create", "boss", "--role", "admin", "--ops-url", "http://"+dev.Ops).Stdout)
	wantStatus := func(at, secret string, want int) {
		t.Helper()
		await.Eventually(t, "the tokens at "+at, func() error {
			r, err := http.NewRequest(http.MethodGet, "http://"+at+"/v1/skus/demo/availability", nil)
			if err != nil {
				return err
			}
			r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(secret))
			if a, err := apitest.Send(apitest.Client, r); err != nil || a.Status != want {
				return fmt.Errorf("got status %d, want %d: %w", a.Status, want, err)
			}
			return nil
		})
	}
	for _, at := range []string{dev.HTTP, dev.Ops, router.HTTP, router.Ops} {
		wantStatus(at, "", http.StatusUnauthorized)
	}
	runCLI(t, "sku", "get", "demo", "--ops-url", "http://"+dev.Ops).ExpectCodeAndStderr(t, exitError, "STOCKADE_TOKEN")
	t.Setenv("STOCKADE_TOKEN", "@"+file)
	runCLI(t, "sku", "get", "demo", "--ops-url", "http://"+dev.Ops).ExpectCodeAndStderr(t, exitOK)
	shop := token("create", "shop", "--role", "sell", "--sku-prefix", "demo").Stdout
	wantStatus(router.HTTP, shop, http.StatusOK)
	token("change", "shop", "--sku-prefix", "mug")
	wantStatus(router.HTTP, shop, http.StatusForbidden)
	if list := token("list").Stdout; !strings.Contains(list, "shop") || !strings.Contains(list, "mug*") || strings.Contains(list, strings.TrimSpace(shop)) {
		t.Errorf("token list printed %s, want the token shop with its new prefix and without its secret", list)
	}
	token("change", "shop", "--sku-prefix", "", "--allow", "all-skus")
	renewed := token("change", "shop", "--new-secret", "--yes").Stdout
	wantStatus(dev.HTTP, renewed, http.StatusOK)
	wantStatus(router.HTTP, shop, http.StatusUnauthorized)
	token("revoke", "shop", "--yes")
	wantStatus(router.HTTP, renewed, http.StatusUnauthorized)
	runCLI(t, "token", "change", "shop", "--role", "read", "--ops-url", "http://"+dev.Ops).ExpectCodeAndStderr(t, exitError, `"shop"`, "token list")
}

func TestOnlyInsecureNodeAcceptsForeignHost(t *testing.T) {
	for flag, want := range map[string]int{"--insecure=false": http.StatusForbidden, "--insecure": http.StatusOK} {
		dev := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1", flag)...)
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+dev.addrs.Ops+"/v1/cluster", nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = "page.example"
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("with %s, a foreign host got status %d, want %d", flag, response.StatusCode, want)
		}
	}
}
