package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
)

// deployed are the files that configure or start Stockade.
var deployed = []string{
	"container/Containerfile", "container/compose.yml", "kubernetes/stockade.yaml", "systemd/stockade@.service", "systemd/stockade-backup.service",
}

const deployDir = "../../deploy"

var (
	flagUsed = regexp.MustCompile(`(?:^|[\s\[",])(--[a-z][a-z-]+)`)
	envUsed  = regexp.MustCompile(`\bSTOCKADE_[A-Z_]+`)
	fileUsed = regexp.MustCompile(`(?m)^#     ([a-z-]+):`)
	pathUsed = regexp.MustCompile(`(?:path: "?|uri )(/[a-z]+)`)
)

// TestDeployedSettingsExist: every flag, variable and name in these files is a setting of
// a command, and every requested path is one of the ops port.
func TestDeployedSettingsExist(t *testing.T) {
	help := ""
	for _, command := range []string{"node", "router", "health", "certs create", "sku put", "token create", "backup"} {
		help += runArgs(t, append(strings.Fields(command), "--help")...).Stdout
	}
	known := func(flag string) bool {
		return strings.Contains(help, " "+flag+" ") || strings.Contains(help, " "+flag+"\n")
	}
	others := map[string]bool{ // of other programs in these files
		"--from": true, "--chown": true, "--interval": true, "--timeout": true, "--start-period": true, "--build": true, "--build-arg": true, "--from-file": true, "--target": true, "--storage": true,
	}
	seen := 0
	for _, name := range append(deployed, "haproxy/haproxy.cfg") {
		text := testfile.Read(t, filepath.Join(deployDir, name))
		for _, m := range flagUsed.FindAllStringSubmatch(text, -1) {
			seen++
			if !known(m[1]) && !others[m[1]] && !strings.HasPrefix(m[1], "--config") {
				t.Errorf("%s uses %s, which no command has", name, m[1])
			}
		}
		for _, env := range envUsed.FindAllString(text, -1) {
			seen++
			if flag := "--" + strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(env, "STOCKADE_"), "_", "-")); !known(flag) {
				t.Errorf("%s uses %s, and there is no %s", name, env, flag)
			}
		}
		for _, m := range fileUsed.FindAllStringSubmatch(text, -1) {
			seen++
			if !known("--" + m[1]) {
				t.Errorf("%s has the setting %s, and there is no --%[2]s", name, m[1])
			}
		}
		for _, m := range pathUsed.FindAllStringSubmatch(text, -1) {
			seen++
			if !slices.Contains([]string{"/livez", "/readyz", "/startupz", "/metrics", "/data"}, m[1]) {
				t.Errorf("%s asks for %s", name, m[1])
			}
		}
	}
	if seen < 60 {
		t.Errorf("only %d were looked at: do the files still look like that?", seen)
	}
}

// graces are how long others wait for the end of a process before they kill it, in seconds.
var graces = regexp.MustCompile(`(?:TimeoutStopSec=|stop_grace_period: |terminationGracePeriodSeconds: )(\d+)`)

// TestStopsHaveTime: nobody kills a process that takes as long as --stop-timeout may allow, after the five seconds
// that load balancers get.
func TestStopsHaveTime(t *testing.T) {
	for file, want := range map[string]int{"systemd/stockade@.service": 1, "container/compose.yml": 1, "kubernetes/stockade.yaml": 2} {
		found := graces.FindAllStringSubmatch(testfile.Read(t, filepath.Join(deployDir, file)), -1)
		if len(found) != want {
			t.Errorf("%s: %q", file, found)
		}
		for _, grace := range found {
			seconds, _ := strconv.Atoi(grace[1])
			runArgs(t, "config", "print", "--stop-timeout", fmt.Sprintf("%ds", seconds-5)).Expect(t, exitError, "--stop-timeout")
		}
	}
}

// TestKubernetesNames makes the certificates as the manifest says, and wants them to be valid for all names that it
// has. OpenSSL and Node.js take a star only before two more labels.
func TestKubernetesNames(t *testing.T) {
	manifest, dir := testfile.Read(t, filepath.Join(deployDir, "kubernetes/stockade.yaml")), filepath.Join(t.TempDir(), "certs")
	_, command, _ := strings.Cut(manifest, "stockade certs create certs ")
	command, _, _ = strings.Cut(command, "\n")
	runArgs(t, append([]string{"certs", "create", dir}, strings.Fields(strings.ReplaceAll(command, "'", ""))...)...).Expect(t, exitOK)
	var all []*x509.Certificate
	for _, of := range []string{"nodes", "router"} {
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, of, "tls.crt"), filepath.Join(dir, of, "tls.key"))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, pair.Leaf)
		for _, name := range pair.Leaf.DNSNames {
			if strings.HasPrefix(name, "*") && strings.Count(name, ".") < 2 {
				t.Errorf("not all clients accept %s", name)
			}
		}
	}
	hosts := regexp.MustCompile(`(?:https://|--(?:http|ops)-advertise=)([^:,\s]+)`).FindAllStringSubmatch(manifest, -1)
	for _, host := range hosts {
		name := strings.Replace(host[1], "$(POD_NAME)", "stockade-0", 1)
		if !slices.ContainsFunc(all, func(c *x509.Certificate) bool { return c.VerifyHostname(name) == nil }) {
			t.Errorf("no certificate has %s", name)
		}
	}
	if len(hosts) < 5 {
		t.Errorf("it has only %q", hosts)
	}
}

// TestSystemdUnits has systemd verify the units, for a node and for a router.
func TestSystemdUnits(t *testing.T) {
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip("systemd-analyze is not installed: make deps installs it")
	}
	dir := t.TempDir()
	for _, name := range []string{"stockade@.service", "stockade-backup.service", "stockade-backup.timer"} {
		// systemd also checks that the program and the manual pages exist.
		text := strings.Replace(testfile.Read(t, filepath.Join(deployDir, "systemd", name)), "/usr/local/bin/stockade", program, 1)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"stockade@node.service", "stockade@router.service", "stockade-backup.service", "stockade-backup.timer"} {
		if out, err := exec.Command("systemd-analyze", "verify", "--man=no", filepath.Join(dir, name)).CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("systemd-analyze verify %s: %v\n%s", name, err, out)
		}
	}
}

// TestHAProxy sells through HAProxy, with the configuration that users get, and two
// routers with certificates. First a router is stopped as in an upgrade: no request fails, and
// one that waits is answered. Then one and a node are killed and come back: clients that keep
// the contract see no failure.
func TestHAProxy(t *testing.T) {
	if _, err := exec.LookPath("haproxy"); err != nil {
		t.Skip("haproxy is not installed: make deps installs it")
	}
	nodes, at, dir := sharedNodes(t), clitest.LoopbackPrefix(), filepath.Join(t.TempDir(), "certs")
	var routers []*process
	for _, n := range []string{"1", "2"} {
		runArgs(t, "certs", "make", dir, "--router", "r"+n+"="+at+n).Expect(t, exitOK)
		routers = append(routers, startRouter(t, "r"+n, "--join", nodes[0].Gossip, "--http", at+n+":8400", "--ops", at+n+":8401",
			"--certs", filepath.Join(dir, "r"+n), "--accept-plain", "--gossip-key-file", "")) // the nodes have no certificates
	}
	front := startHAProxy(t, at+"3", filepath.Join(dir, "ca.crt"), routers)
	for sku, units := range map[string]int{"haproxy": 1_000_000, "haproxy-none": 0} {
		apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/"+sku, "", map[string]any{"on_hand": units})
	}
	sold := sellOnce(t, front, "haproxy", func() {
		var waiting sync.WaitGroup
		for range 4 { // some of them at the router that stops
			waiting.Go(func() {
				a, err := apitest.Call(http.MethodPost, front, "/v1/reservations", "", map[string]any{"sku": "haproxy-none", "quantity": 1, "wait_ms": 7000})
				if err != nil || !bytes.Contains(a.Body, []byte(`"code":`)) { // HAProxy's own answers have none
					t.Errorf("a request that waits for units: %d %s, %v", a.Status, a.Body, err)
				}
			})
		}
		routers[0].restart(t)
		waiting.Wait()
	})
	sold += sellWhile(t, client.Config{Nodes: []string{front}, FixedNodes: true}, "haproxy", func(sold *atomic.Int64) {
		for _, p := range []*process{routers[0], nodes[0]} {
			atLeast(t, sold, sold.Load()+200)
			p.kill(t)
			atLeast(t, sold, sold.Load()+200)
			startAll(t, []*process{p})
		}
	})
	if got := audit(t, nodes[1].addresses, "haproxy"); got.Reserved != sold {
		t.Errorf("%d were sold; %+v", sold, got.Sums)
	}
}

// sellOnce reserves single units until meanwhile returns, and gives how many. No request is sent
// twice, and none may fail.
func sellOnce(t *testing.T, addr, sku string, meanwhile func()) int64 {
	t.Helper()
	var sold atomic.Int64
	over := make(chan struct{})
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			for {
				select {
				case <-over:
					return
				case <-time.After(callerPause):
				}
				a, err := apitest.Call(http.MethodPost, addr, "/v1/reservations", "", map[string]any{"sku": sku, "quantity": 1, "ttl_seconds": 3600, "wait_ms": 20_000}) // for a busy machine
				if err != nil || a.Status != http.StatusCreated {
					t.Errorf("a reservation: %d %s, %v", a.Status, a.Body, err)
					return
				}
				sold.Add(1)
			}
		})
	}
	func() {
		defer callers.Wait() // also when the test ends in it
		defer close(over)
		meanwhile()
	}()
	return sold.Load()
}

// callerPause is what a caller who was refused waits.
const callerPause = 10 * time.Millisecond

// sellWhile reserves single units through a Go client until meanwhile returns, and gives how
// many it got. No call may fail, but for lack of stock.
func sellWhile(t *testing.T, cfg client.Config, sku string, meanwhile func(sold *atomic.Int64)) int64 {
	t.Helper()
	cfg.Timeout = clitest.Timeout
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var sold atomic.Int64
	var over atomic.Bool
	var callers sync.WaitGroup
	for i := range 32 {
		callers.Go(func() {
			for n := 0; !over.Load(); n++ {
				_, err := c.Reserve(t.Context(), fmt.Sprintf("%s-%d-%d", sku, i, n), api.ReserveRequest{SKU: sku, Quantity: 1, TTLSeconds: 3600})
				switch {
				case err == nil:
					sold.Add(1)
				case errors.Is(err, client.InsufficientStock):
					<-time.After(callerPause)
				default:
					t.Errorf("caller %d: %v", i, err)
					return
				}
			}
		})
	}
	func() {
		defer callers.Wait() // also when the test ends in it
		defer over.Store(true)
		meanwhile(&sold)
	}()
	return sold.Load()
}

// atLeast waits until so many were sold.
func atLeast(t *testing.T, sold *atomic.Int64, want int64) {
	t.Helper()
	await.Eventually(t, "sales go on", clitest.Timeout, func() error {
		if n := sold.Load(); n < want {
			return fmt.Errorf("%d of %d are sold", n, want)
		}
		return nil
	})
}

// startHAProxy starts HAProxy on a host, with the repository's configuration and two routers, and gives where it sells.
// The optional edits are pairs of old and new text for the configuration.
func startHAProxy(t *testing.T, host, authority string, routers []*process, edits ...string) (front string) {
	t.Helper()
	front = host + ":8480"
	addresses := strings.NewReplacer("127.0.0.1:8480", front, "127.0.0.1:8405", host+":8405", "/etc/haproxy/ca.crt", authority, "log /dev/log", "log stderr",
		"127.0.0.1:8500", routers[0].HTTP, "127.0.0.1:8600", routers[1].HTTP, "port 8501", "port 8401", "port 8601", "port 8401")
	config := addresses.Replace(testfile.Read(t, filepath.Join(deployDir, "haproxy/haproxy.cfg")))
	path := testfile.Write(t, "haproxy.cfg", strings.NewReplacer(edits...).Replace(config))
	if out, err := exec.Command("haproxy", "-c", "-q", "-f", path).CombinedOutput(); err != nil {
		t.Fatalf("haproxy -c: %v\n%s", err, out)
	}
	startOther(t, exec.Command("haproxy", "-db", "-f", path), front, "/v1/nodes")
	return front
}

// startOther runs a program of others for as long as the test, whose failure shows what it
// said, and waits until a path of it answers.
func startOther(t *testing.T, cmd *exec.Cmd, addr, path string) {
	t.Helper()
	said := new(strings.Builder)
	cmd.Stdout, cmd.Stderr = said, said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
		if t.Failed() {
			t.Logf("%s says:\n%s", cmd.Path, said)
		}
	})
	await.Eventually(t, cmd.Path+" answers", clitest.Timeout, func() error {
		a, err := apitest.Call(http.MethodGet, addr, path, "", nil)
		if err == nil && a.Status != http.StatusOK {
			err = fmt.Errorf("%d %s", a.Status, a.Body)
		}
		return err
	})
}
