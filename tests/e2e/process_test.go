package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"stockade/cmd/stockade/server"
	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// activeShardCount is the number of active shards in the cluster of startCluster. It is the default number of shards.
const activeShardCount = 6

// startCluster starts three nodes that run until the test ends, and waits until they are ready. Each test has its own
// cluster, so that tests can kill nodes and still run in parallel.
func startCluster(t *testing.T) []*process {
	t.Helper()
	nodes := newNodes(t.TempDir(), "--in-use", strconv.Itoa(activeShardCount))
	for _, p := range nodes {
		p.startWithCleanup(t)
	}
	startAll(t, nodes)
	return nodes
}

// newNodes prepares the processes of a cluster of three nodes, each with its own loopback address.
func newNodes(dir string, args ...string) []*process {
	network := clitest.RandomLoopbackPrefix()
	return []*process{newNode(dir, network, "1", args...), newNode(dir, network, "2", args...), newNode(dir, network, "3", args...)}
}

// newNode prepares the process of node number n. Nodes 1 to 3 form the initial cluster, and others join it.
func newNode(dir, network, n string, args ...string) *process {
	p := &process{id: "n" + n, dir: filepath.Join(dir, "n"+n)}
	p.args = append([]string{
		"node", "--id", p.id, "--initial-cluster", strings.ReplaceAll("n1=@1:8402,n2=@2:8402,n3=@3:8402", "@", network), "--data-dir", p.dataDir(),
		"--peer", network + n + ":8402", "--http", network + n + ":8400", "--ops", network + n + ":8401", "--join", network + "1:8403",
	}, args...)
	return p
}

// startAll starts the processes that are not running, and waits until all are ready.
func startAll(t *testing.T, all []*process) {
	t.Helper()
	for _, p := range all {
		if !p.isRunning() {
			p.start(t)
		}
	}
	for _, p := range all {
		p.waitUntilReady(t)
	}
}

type addresses = server.Addresses

// process is a node, a router or another program that a test can start and stop repeatedly.
type process struct {
	addresses
	id            string
	program       string // the path of the binary, or empty for the current version
	args          []string
	dir           string   // holds the log and the address file
	commandPrefix []string // a command that runs the binary, such as nsenter
	command       []string // if set, the whole command line of a program that writes no address file

	startCommand func(*exec.Cmd) error // if set, replaces exec.Cmd.Start

	cmd        *exec.Cmd
	exited     chan struct{}
	startTimes []time.Time
}

// start starts the process without waiting until it is ready.
func (p *process) start(t *testing.T) {
	t.Helper()
	binary := p.program
	if binary == "" {
		binary = currentBinary(t)
	}
	addrs := filepath.Join(p.dir, "addrs.json")
	if err := os.Remove(addrs); err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	if err := os.MkdirAll(p.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	log, err := os.OpenFile(filepath.Join(p.dir, p.id+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	command := p.command
	if command == nil {
		command = slices.Concat(p.commandPrefix, []string{binary}, p.args, []string{"--addr-file", addrs})
	}
	p.cmd = exec.Command(command[0], command[1:]...)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	// The leftovers of a killed "stockade dev" are removed with the directory. The process gets the default of GOGC,
	// which CI raises for its other programs.
	p.cmd.Env = append(os.Environ(), "TMPDIR="+p.dir, "GOGC=")
	start := p.startCommand
	if start == nil {
		start = (*exec.Cmd).Start
	}
	if err := start(p.cmd); err != nil {
		t.Fatal(err)
	}
	cmd, exited := p.cmd, make(chan struct{})
	p.exited, p.startTimes = exited, append(p.startTimes, time.Now())
	go func() {
		defer close(exited)
		defer log.Close()
		_ = cmd.Wait() // The caller that stops the process checks the exit code.
	}()
}

// startWithCleanup starts the process, and kills it when the test ends. If the test fails, the end of the log is
// shown.
func (p *process) startWithCleanup(t *testing.T) {
	t.Helper()
	p.start(t)
	t.Cleanup(func() {
		if p.isRunning() {
			p.kill(t)
		}
		if t.Failed() {
			t.Logf("end of the log of %s:\n%s", p.id, p.logTail())
		}
	})
}

// isRunning reports whether the process was started and has not exited.
func (p *process) isRunning() bool {
	select {
	case <-p.exited:
		return false
	default:
		return p.cmd != nil
	}
}

// waitUntilReady waits until the process has written its address file, which means that /readyz returns 200.
func (p *process) waitUntilReady(t *testing.T) {
	t.Helper()
	await.Eventually(t, p.id+" is ready", clitest.Timeout, func() error {
		if !p.isRunning() {
			t.Fatalf("%s exited during startup:\n%s", p.id, p.logTail())
		}
		b, err := os.ReadFile(filepath.Join(p.dir, "addrs.json"))
		// Addresses do not change in a restart, and clients read them concurrently.
		if err != nil || p.HTTP != "" {
			return err
		}
		return json.Unmarshal(b, &p.addresses)
	})
}

func (p *process) signal(t *testing.T, s os.Signal) {
	t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		t.Errorf("sending a signal to %s failed: %v", p.id, err)
	}
}

// kill ends the process with SIGKILL.
func (p *process) kill(t *testing.T) {
	t.Helper()
	p.signal(t, syscall.SIGKILL)
	<-p.exited
}

// wait waits until the process has exited, and returns its exit code.
func (p *process) wait(t *testing.T) int {
	t.Helper()
	select {
	case <-p.exited:
	case <-time.After(clitest.Timeout):
		t.Fatalf("timed out waiting for %s to exit:\n%s", p.id, p.logTail())
	}
	return p.cmd.ProcessState.ExitCode()
}

// stop sends SIGTERM, as a service manager does, and expects the exit code 0.
func (p *process) stop(t *testing.T) {
	t.Helper()
	p.signal(t, syscall.SIGTERM)
	if code := p.wait(t); code != clitest.ExitOK {
		t.Errorf("%s exited with code %d after SIGTERM, want 0", p.id, code)
	}
}

// startVersion starts a process with the given binary, and waits until it is ready. An empty program selects the
// current version.
func (p *process) startVersion(t *testing.T, program string) {
	t.Helper()
	p.program = program
	p.start(t)
	p.waitUntilReady(t)
}

// restart stops a process gracefully, and starts it again with additional arguments.
func (p *process) restart(t *testing.T, extraArgs ...string) {
	t.Helper()
	p.signal(t, syscall.SIGTERM)
	if code := p.wait(t); code != clitest.ExitOK {
		t.Errorf("%s exited with code %d after SIGTERM, want 0", p.id, code)
	}
	p.args = append(p.args, extraArgs...)
	p.start(t)
	p.waitUntilReady(t)
}

// startRouter starts a standalone router that runs until the test ends.
func startRouter(t *testing.T, id string, args ...string) *process {
	t.Helper()
	p := newRouter(t, id, args...)
	p.startWithCleanup(t)
	p.waitUntilReady(t)
	return p
}

// newRouter prepares the process of a router.
func newRouter(t *testing.T, id string, args ...string) *process {
	t.Helper()
	host := clitest.RandomLoopbackPrefix() + "1"
	return &process{id: id, dir: t.TempDir(), args: append([]string{"router", "--id", id, "--http", host + ":8400", "--ops", host + ":8401"}, args...)}
}

// logTail returns the last 8 KiB of the process's log.
func (p *process) logTail() string {
	b, err := os.ReadFile(filepath.Join(p.dir, p.id+".log"))
	if err != nil {
		return err.Error()
	}
	const maxBytes = 8 << 10
	if len(b) > maxBytes {
		b = b[len(b)-maxBytes:]
	}
	return string(b)
}

// dataDir returns the data directory of a node.
func (p *process) dataDir() string { return filepath.Join(p.dir, "data") }

// numberFromEnvOrSkip returns the number in an environment variable. If the variable is not set, it skips the test
// and names the make target that runs it.
func numberFromEnvOrSkip(t *testing.T, env, target string) float64 {
	t.Helper()
	if os.Getenv(env) == "" {
		t.Skipf("long test: run make %s", target)
	}
	return numberFromEnv(t, env, 0)
}

func numberFromEnv(t *testing.T, env string, fallback float64) float64 {
	t.Helper()
	text := os.Getenv(env)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		t.Fatalf("%s must be a number: %v", env, err)
	}
	return n
}

// sendWithRetries sends a request to each node in turn, until a response has a status other than 429, 503 and 504.
func sendWithRetries(nodes []*process, first int, limit time.Duration, send func(*process) (apitest.Response, error)) (apitest.Response, error) {
	deadline := time.Now().Add(limit)
	for i := first; ; i++ {
		resp, err := send(nodes[i%len(nodes)])
		if err == nil && resp.Status != http.StatusServiceUnavailable && resp.Status != http.StatusGatewayTimeout && resp.Status != http.StatusTooManyRequests {
			return resp, nil
		}
		if time.Now().After(deadline) {
			return resp, errors.Join(fmt.Errorf("no final response within %v; last attempt: %d %s", limit, resp.Status, resp.Body), err)
		}
	}
}

// reconcileStock returns the stock reconciliation of a SKU, and fails the test unless it is balanced.
func reconcileStock(t *testing.T, at addresses, sku string) (a api.Audit) {
	t.Helper()
	apitest.MustCall(t, http.StatusOK, http.MethodGet, at.Ops, "/v1/skus/"+sku+"/audit", "", nil).Decode(t, &a)
	if !a.Balanced {
		t.Errorf("the stock reconciliation of %s is not balanced: %v", sku, a.Problems)
	}
	return a
}

// startServer runs a command until the test ends, and waits until a GET request for path returns 200. If the test
// fails, the command's output is shown.
func startServer(t *testing.T, cmd *exec.Cmd, addr, path string) {
	t.Helper()
	output := new(strings.Builder)
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // The process was killed.
		if t.Failed() {
			t.Logf("output of %s:\n%s", cmd.Path, output)
		}
	})
	await.Eventually(t, cmd.Path+" responds", clitest.Timeout, func() error {
		resp, err := apitest.Call(http.MethodGet, addr, path, "", nil)
		if err == nil && resp.Status != http.StatusOK {
			err = fmt.Errorf("%d %s", resp.Status, resp.Body)
		}
		return err
	})
}
