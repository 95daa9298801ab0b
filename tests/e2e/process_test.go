package e2e

import (
	"cmp"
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

// shared is the cluster that tests use one after the other.
var shared sharedCluster

type sharedCluster struct {
	nodes  []*process
	usedBy map[string]bool // names of tests
}

// sharedNodes gives a test a cluster of three nodes that sells from six shards. The test may
// do to the processes what it likes: those that don't run are started for the next test. Its
// SKUs and keys need names of their own.
func sharedNodes(t *testing.T) []*process {
	t.Helper()
	if shared.usedBy[t.Name()] { // go test -count: its SKUs exist
		shared.shutDown()
	}
	if shared.nodes == nil {
		dir, err := os.MkdirTemp("", "shared-*")
		if err != nil {
			t.Fatal(err)
		}
		shared = sharedCluster{nodes: newNodes(dir, "--in-use", "6"), usedBy: map[string]bool{}}
	}
	shared.usedBy[t.Name()] = true
	t.Cleanup(func() {
		if t.Failed() {
			for _, p := range shared.nodes {
				t.Logf("end of the log of %s:\n%s", p.id, p.logTail())
			}
			shared.shutDown()
		}
	})
	startAll(t, shared.nodes)
	return shared.nodes
}

// shutDown kills the nodes. The next test that asks for some gets others.
func (c *sharedCluster) shutDown() {
	for _, p := range c.nodes {
		if p.isRunning() {
			_ = p.cmd.Process.Kill() // it may just have ended
			<-p.exited
		}
	}
	*c = sharedCluster{}
}

// newNodes prepares the processes of a cluster of three nodes, each as on a machine of its
// own.
func newNodes(dir string, args ...string) []*process {
	network := clitest.LoopbackPrefix()
	return []*process{newNode(dir, network, "1", args...), newNode(dir, network, "2", args...), newNode(dir, network, "3", args...)}
}

// newNode prepares the process of a node: of the first three, or one that joins them.
func newNode(dir, network, n string, args ...string) *process {
	p := &process{id: "n" + n, dir: filepath.Join(dir, "n"+n)}
	p.args = append([]string{
		"node", "--id", p.id, "--initial-cluster", strings.ReplaceAll("n1=@1:8402,n2=@2:8402,n3=@3:8402", "@", network), "--data-dir", p.dataDir(),
		"--peer", network + n + ":8402", "--http", network + n + ":8400", "--ops", network + n + ":8401", "--join", network + "1:8403",
	}, args...)
	return p
}

// startAll starts those that don't run, and waits until all are ready.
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

// process is a stockade with its addresses.
type process struct {
	addresses
	id            string
	program       string // of another version; "": this one
	args          []string
	dir           string   // holds the log and the address file
	commandPrefix []string // starts the program, such as on another machine

	cmd        *exec.Cmd
	exited     chan struct{}
	startTimes []time.Time
}

// start runs the process; ready waits for it.
func (p *process) start(t *testing.T) {
	t.Helper()
	binary := cmp.Or(p.program, currentBinary(t))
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
	command := slices.Concat(p.commandPrefix, []string{binary}, p.args, []string{"--addr-file", addrs})
	p.cmd = exec.Command(command[0], command[1:]...)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	p.cmd.Env = append(os.Environ(), "TMPDIR="+p.dir) // so that leftovers of a killed dev are removed
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	cmd, exited := p.cmd, make(chan struct{})
	p.exited, p.startTimes = exited, append(p.startTimes, time.Now())
	go func() {
		defer close(exited)
		defer log.Close()
		_ = cmd.Wait() // the caller that ended it checks the result
	}()
}

// startWithCleanup runs the process for as long as the test, whose failure shows its log.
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

// isRunning reports whether the process was started and has not ended.
func (p *process) isRunning() bool {
	select {
	case <-p.exited:
		return false
	default:
		return p.cmd != nil
	}
}

// waitUntilReady waits until the address file is there, which means that /readyz is 200.
func (p *process) waitUntilReady(t *testing.T) {
	t.Helper()
	await.Eventually(t, p.id+" is ready", clitest.Timeout, func() error {
		if !p.isRunning() {
			t.Fatalf("%s ended while starting:\n%s", p.id, p.logTail())
		}
		b, err := os.ReadFile(filepath.Join(p.dir, "addrs.json"))
		if err != nil || p.HTTP != "" { // addresses stay the same after a restart, and clients read them
			return err
		}
		return json.Unmarshal(b, &p.addresses)
	})
}

func (p *process) signal(t *testing.T, s os.Signal) {
	t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		t.Errorf("%s: %v", p.id, err)
	}
}

// kill ends the process with SIGKILL.
func (p *process) kill(t *testing.T) {
	t.Helper()
	p.signal(t, syscall.SIGKILL)
	<-p.exited
}

// wait waits until the process has ended, and returns its exit code.
func (p *process) wait(t *testing.T) int {
	t.Helper()
	select {
	case <-p.exited:
	case <-time.After(clitest.Timeout):
		t.Fatalf("%s does not end:\n%s", p.id, p.logTail())
	}
	return p.cmd.ProcessState.ExitCode()
}

// logTail is the end of what the process logged.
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

// dataDir is where a node keeps its data.
func (p *process) dataDir() string { return filepath.Join(p.dir, "data") }

// numberFromEnvOrSkip is a number from the environment. Without it the test is skipped, because it takes long;
// a make target runs it.
func numberFromEnvOrSkip(t *testing.T, env, target string) float64 {
	t.Helper()
	if os.Getenv(env) == "" {
		t.Skipf("takes long: make %s", target)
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
		t.Fatalf("%s: %v", env, err)
	}
	return n
}

// sendWithRetries sends a request to one node after the other until one gives a final answer.
func sendWithRetries(nodes []*process, first int, limit time.Duration, send func(*process) (apitest.Response, error)) (apitest.Response, error) {
	deadline := time.Now().Add(limit)
	for i := first; ; i++ {
		resp, err := send(nodes[i%len(nodes)])
		if err == nil && resp.Status != http.StatusServiceUnavailable && resp.Status != http.StatusGatewayTimeout && resp.Status != http.StatusTooManyRequests {
			return resp, nil
		}
		if time.Now().After(deadline) {
			return resp, errors.Join(fmt.Errorf("no answer within %v; last: %d %s", limit, resp.Status, resp.Body), err)
		}
	}
}

// reconcileStock reads the conservation proof of a SKU.
func reconcileStock(t *testing.T, at addresses, sku string) (a api.Audit) {
	t.Helper()
	apitest.MustCall(t, http.StatusOK, http.MethodGet, at.Ops, "/v1/skus/"+sku+"/audit", "", nil).Decode(t, &a)
	if !a.Balanced {
		t.Errorf("the audit of %s is not balanced: %v", sku, a.Problems)
	}
	return a
}

// startServer runs a program of others for as long as the test, whose failure shows what it
// said, and waits until a path of it answers.
func startServer(t *testing.T, cmd *exec.Cmd, addr, path string) {
	t.Helper()
	output := new(strings.Builder)
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
		if t.Failed() {
			t.Logf("%s says:\n%s", cmd.Path, output)
		}
	})
	await.Eventually(t, cmd.Path+" answers", clitest.Timeout, func() error {
		resp, err := apitest.Call(http.MethodGet, addr, path, "", nil)
		if err == nil && resp.Status != http.StatusOK {
			err = fmt.Errorf("%d %s", resp.Status, resp.Body)
		}
		return err
	})
}
