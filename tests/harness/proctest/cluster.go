package proctest

import (
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/tests/harness/apitest"
)

// ActiveShardCount is the number of active shards in the cluster of StartCluster. It is the default number of shards.
const ActiveShardCount = 6

// StartCluster starts three nodes that run until the test ends, and waits until they are ready. Each test has its own
// cluster, so that tests can kill nodes and still run in parallel.
func StartCluster(t *testing.T) []*Process {
	t.Helper()
	nodes := NewNodes(t.TempDir(), "--in-use", strconv.Itoa(ActiveShardCount))
	for _, p := range nodes {
		p.StartWithCleanup(t)
	}
	StartAll(t, nodes)
	return nodes
}

// NewNodes prepares the processes of a cluster of three nodes, each with its own loopback address.
func NewNodes(dir string, args ...string) []*Process {
	network := clitest.RandomLoopbackPrefix()
	return []*Process{NewNode(dir, network, "1", args...), NewNode(dir, network, "2", args...), NewNode(dir, network, "3", args...)}
}

// NewNode prepares the process of node number n. Nodes 1 to 3 form the initial cluster, and others join it.
func NewNode(dir, network, n string, args ...string) *Process {
	p := &Process{ID: "n" + n, Dir: filepath.Join(dir, "n"+n)}
	p.Args = append([]string{
		"node", "--id", p.ID, "--initial-cluster", strings.ReplaceAll("n1=@1:8402,n2=@2:8402,n3=@3:8402", "@", network), "--data-dir", p.DataDir(),
		"--peer", network + n + ":8402", "--http", network + n + ":8400", "--ops", network + n + ":8401", "--join", network + "1:8403",
	}, args...)
	return p
}

// StartAll starts the processes that are not running, and waits until all are ready.
func StartAll(t *testing.T, all []*Process) {
	t.Helper()
	for _, p := range all {
		if !p.IsRunning() {
			p.Start(t)
		}
	}
	for _, p := range all {
		p.WaitUntilReady(t)
	}
}

// StartDev starts "stockade dev" on free ports, and waits until it is ready. At the end of the test, the process must
// stop gracefully.
func StartDev(t *testing.T, flags ...string) *Process {
	t.Helper()
	p := &Process{ID: "dev", Dir: t.TempDir(), Args: append(clitest.WithFreePortFlags("dev"), flags...)}
	p.StartWithCleanup(t)
	p.WaitUntilReady(t)
	t.Cleanup(func() {
		p.Signal(t, syscall.SIGTERM)
		if code := p.Wait(t); code != clitest.ExitOK {
			t.Errorf("dev exited with code %d, want %d", code, clitest.ExitOK)
		}
	})
	return p
}

// StartSingleNode starts a cluster of one node with the shortest retention period.
func StartSingleNode(t *testing.T, dir, id string) *Process {
	t.Helper()
	host := clitest.RandomLoopbackPrefix() + "1"
	p := &Process{ID: id, Dir: filepath.Join(dir, id)}
	p.Args = []string{
		"dev", "--nodes", "1", "--shards", "1", "--retention", "1m", "--seed", "none", "--data-dir", p.DataDir(),
		"--http", host + ":8400", "--ops", host + ":8401", "--peer", host + ":8402",
	}
	p.StartWithCleanup(t)
	p.WaitUntilReady(t)
	return p
}

// StartNodeWithCerts starts a cluster of the single node a, whose HTTP ports are free ports of 127.0.0.1.
func StartNodeWithCerts(t *testing.T, certsDir string, flags ...string) *Process {
	t.Helper()
	p := &Process{ID: "a", Dir: t.TempDir()}
	p.Args = append([]string{
		"node", "--id", p.ID, "--initial-cluster", "a=" + clitest.RandomLoopbackPrefix() + "1:8402", "--data-dir", p.DataDir(),
		"--http", "127.0.0.1:0", "--ops", "127.0.0.1:0", "--certs", certsDir,
	}, flags...)
	p.StartWithCleanup(t)
	p.WaitUntilReady(t)
	return p
}

// StartRouter starts a standalone router that runs until the test ends.
func StartRouter(t *testing.T, id string, args ...string) *Process {
	t.Helper()
	p := NewRouter(t, id, args...)
	p.StartWithCleanup(t)
	p.WaitUntilReady(t)
	return p
}

// NewRouter prepares the process of a router.
func NewRouter(t *testing.T, id string, args ...string) *Process {
	t.Helper()
	host := clitest.RandomLoopbackPrefix() + "1"
	return &Process{ID: id, Dir: t.TempDir(), Args: append([]string{"router", "--id", id, "--http", host + ":8400", "--ops", host + ":8401"}, args...)}
}

// CreateSKU creates a SKU with the given units on hand.
func CreateSKU(t *testing.T, node *Process, sku string, units int64) {
	t.Helper()
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, node.Ops, "/v1/skus/"+sku, "", map[string]any{"on_hand": units})
}
