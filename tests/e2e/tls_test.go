package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/cmd/stockade/server"
	"stockade/internal/certs"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// createCertificates creates a certificate in dir for the name and the address of each process.
func createCertificates(t *testing.T, dir string, all []*proctest.Process) {
	t.Helper()
	args := []string{"certs", "create", dir}
	for _, p := range all {
		host, _, _ := strings.Cut(p.Args[slices.Index(p.Args, "--http")+1], ":")
		if p.Args[0] == "router" {
			args = append(args, "--router")
		}
		args = append(args, p.ID+"="+host)
	}
	proctest.RunCommand(t, args...).ExpectCodeAndStderr(t, clitest.ExitOK)
}

// TestSecurityChangesUnderLoad enables TLS in a running cluster by two rolling restarts, and switches its clients
// to TLS and a token. It then rotates the gossip keys, the certificates and the CA. No request may fail.
func TestSecurityChangesUnderLoad(t *testing.T) {
	t.Parallel()
	nodes, dir := proctest.NewNodes(t.TempDir()), filepath.Join(t.TempDir(), "certs")
	for _, p := range nodes {
		p.StartWithCleanup(t)
	}
	proctest.StartAll(t, nodes)
	router := proctest.StartRouter(t, "r1", "--join", nodes[0].Gossip+","+nodes[1].Gossip)
	all := append(slices.Clone(nodes), router)
	createCertificates(t, dir, all)
	sold := map[string]int64{"plain": 0, "both": 0, "secure": 0} // by SKU
	for sku := range sold {
		apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/"+sku, "", map[string]any{"on_hand": 1_000_000})
	}
	var addrs []string
	for _, p := range all {
		addrs = append(addrs, p.HTTP)
	}
	sold["plain"] = reserveWithClient(t, client.Config{Nodes: addrs, FixedNodes: true}, "plain", func(sold *atomic.Int64) {
		for _, p := range all {
			p.Restart(t, "--certs", filepath.Join(dir, p.ID), "--accept-plain")
			waitForReservations(t, sold, sold.Load()+100)
		}
	})
	r := proctest.RunCommand(t, "doctor", "--ops-url", "https://"+nodes[1].Ops, "--certs", dir)
	if !strings.Contains(r.Stdout, "node n1 also accepts connections without TLS") || !strings.Contains(router.LogTail(), "--accept-plain") {
		t.Errorf("want the doctor and the router's log to warn about connections without TLS; the doctor printed: %s", r.Stdout)
	}

	// Clients get a token before it is required. They get no certificate.
	made := proctest.RunCommand(t, "token", "create", "shop", "--role", "sell", "--ops-url", "https://"+nodes[1].Ops, "--certs", filepath.Join(dir, "n2"))
	made.ExpectCodeAndStderr(t, clitest.ExitOK)
	apitest.MustCall(t, http.StatusOK, http.MethodGet, nodes[1].HTTP, "/v1/skus/plain/availability", "", nil)
	trust := func() client.Config {
		c, err := certs.ClientTLSConfig(dir)
		if err != nil {
			t.Fatal(err)
		}
		c.Certificates = nil
		return client.Config{Nodes: addrs, FixedNodes: true, TLS: c, Token: strings.TrimSpace(made.Stdout)}
	}
	sold["both"] = reserveWithClient(t, trust(), "both", func(sold *atomic.Int64) {
		for _, p := range all {
			i := slices.Index(p.Args, "--accept-plain")
			p.Args = slices.Delete(p.Args, i, i+1)
			p.Restart(t)
			waitForReservations(t, sold, sold.Load()+100)
		}
		rotateSecrets(t, dir, all, 1, "add", "add-authority")
	})
	sold["secure"] = reserveWithClient(t, trust(), "secure", func(sold *atomic.Int64) {
		rotateSecrets(t, dir, all, 2, "use", "create")
		waitForReservations(t, sold, sold.Load()+100)
		rotateSecrets(t, dir, all, 3, "remove", "remove-authority")
		for _, p := range nodes { // The new connections can use only the new CA.
			p.Restart(t)
			waitForReservations(t, sold, sold.Load()+100)
		}
	})
	for sku, want := range sold {
		r := proctest.RunCommand(t, "sku", "get", sku, "--ops-url", "https://"+nodes[1].Ops, "--certs", filepath.Join(dir, "n2"), "--json")
		if !strings.Contains(r.Stdout, fmt.Sprintf(`"reserved":%d,`, want)) {
			t.Errorf("want %d reserved units of %s, got: %s %s", want, sku, r.Stdout, r.Stderr)
		}
	}
	proctest.RunCommand(t, "health", "--ops-url", "http://"+nodes[1].Ops).ExpectCodeAndStderr(t, clitest.ExitError, "400", "use https://")
	proctest.RunCommand(t, "health", "--ops-url", "https://"+nodes[1].Ops).ExpectCodeAndStderr(t, clitest.ExitError, "--certs or STOCKADE_CERTS")
}

// rotateSecrets performs one step of the rotation of the gossip keys and the CA, and waits until all processes have
// reloaded both.
func rotateSecrets(t *testing.T, dir string, all []*proctest.Process, step int, keys, authority string) {
	t.Helper()
	file := filepath.Join(dir, server.GossipKeysFile)
	args := []string{"cluster", "keys", keys, "--gossip-key-file", file}
	if keys != "add" {
		names := strings.Fields(proctest.RunCommand(t, "cluster", "keys", "list", "--gossip-key-file", file).Stdout)
		args = append(args, names[len(names)-1]) // The last key is not the primary key.
	}
	certsArgs := []string{"certs", authority, dir}
	if keys == "remove" {
		args = append(args, "--yes")
		certsArgs = append(certsArgs, "--yes")
	}
	proctest.RunCommand(t, args...).ExpectCodeAndStderr(t, clitest.ExitOK)
	for _, p := range all {
		if err := os.WriteFile(filepath.Join(dir, p.ID, server.GossipKeysFile), []byte(testfile.Read(t, file)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	proctest.RunCommand(t, certsArgs...).ExpectCodeAndStderr(t, clitest.ExitOK)
	for _, p := range all {
		await.Eventually(t, p.ID+" reloads its keys and certificates", func() error {
			for _, msg := range []string{"reloaded the gossip keys", "reloaded the certificates"} {
				if n := strings.Count(p.LogTail(), msg); n < step {
					return errors.New(msg + " only " + fmt.Sprint(n) + " times")
				}
			}
			return nil
		})
	}
}
