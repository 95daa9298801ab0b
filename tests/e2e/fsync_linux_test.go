package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/syscallgate"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestLeaderAndFollowerFsyncInParallel blocks each node's fsync of a log entry until two nodes have begun theirs. A
// leader that sends the entry only after its own fsync therefore never commits it. Each node must also serve a request
// during its fsync.
func TestLeaderAndFollowerFsyncInParallel(t *testing.T) {
	t.Parallel()
	var barrier atomic.Pointer[fsyncBarrier]
	var gates sync.WaitGroup
	t.Cleanup(gates.Wait)
	nodes := proctest.NewNodes(t.TempDir(), "--shards", "1")
	for _, p := range nodes {
		p.CommandPrefix = []string{"env", "GOMAXPROCS=1"}
		p.StartCommand = func(cmd *exec.Cmd) error {
			// Go's monitor thread cannot finish a sleep during a blocked fsync, so it cannot rescue a stopped node.
			gate, err := syscallgate.Start(cmd, unix.SYS_FDATASYNC, unix.SYS_NANOSLEEP)
			if err == nil {
				gates.Go(func() { passCallsThroughBarrier(t, p, gate, &barrier) })
			}
			return err
		}
		p.StartWithCleanup(t)
	}
	proctest.StartAll(t, nodes)

	for round := range 10 { // A leader can send a single entry early by chance.
		b := &fsyncBarrier{sku: fmt.Sprint("parallel-fsync-", round), open: make(chan struct{})}
		barrier.Store(b)
		leader := awaitOnlyShardLeader(t, nodes)
		_, err := sendWithRetries([]*proctest.Process{leader}, 0, clitest.Timeout, func(p *proctest.Process) (apitest.Response, error) {
			return apitest.Call(http.MethodPut, p.Ops, "/v1/skus/"+b.sku, "", map[string]any{"on_hand": 1})
		})
		if arrived := b.arrived.Load(); err != nil || arrived < 2 {
			t.Fatalf("creating %s returned %v after %d nodes began its fsync, want success after at least 2", b.sku, err, arrived)
		}
	}
}

func awaitOnlyShardLeader(t *testing.T, nodes []*proctest.Process) *proctest.Process {
	t.Helper()
	var leader int
	await.Eventually(t, "the shard has a leader", func() error {
		var status api.Cluster
		if err := getJSON(nodes[0].Ops, "/v1/cluster", &status); err != nil {
			return err
		}
		id := status.Shards[0].Leader
		if id == nil {
			return errors.New("no leader")
		}
		leader = slices.IndexFunc(nodes, func(p *proctest.Process) bool { return p.ID == *id })
		return nil
	})
	return nodes[leader]
}

// passCallsThroughBarrier executes a node's held calls, until the node has exited. During a blocked fsync of the log,
// the node's sleeps wait too. It executes Bolt's fsyncs at once, because a held one would stop the node.
func passCallsThroughBarrier(t *testing.T, p *proctest.Process, gate syscallgate.Gate, barrier *atomic.Pointer[fsyncBarrier]) {
	defer gate.Close()
	var calls sync.WaitGroup
	defer calls.Wait()
	execute := func(call syscallgate.Call) {
		if err := gate.Execute(call); err != nil {
			t.Errorf("cannot pass on a system call: %v", err)
		}
	}
	var blocked sync.Mutex
	for {
		call, err := gate.Next()
		switch b := barrier.Load(); {
		case errors.Is(err, io.EOF):
			return
		case err != nil:
			t.Errorf("cannot receive a system call: %v", err)
			return
		case call.Number == unix.SYS_NANOSLEEP:
			calls.Go(func() {
				blocked.Lock()
				defer blocked.Unlock()
				execute(call)
			})
		case b != nil && b.appliesTo(call):
			blocked.Lock()
			calls.Go(func() {
				defer blocked.Unlock()
				expectResponseDuringFsync(t, p)
				b.wait(t.Context())
				execute(call)
			})
		default:
			execute(call)
		}
	}
}

func expectResponseDuringFsync(t *testing.T, p *proctest.Process) {
	_, err := apitest.Call(http.MethodGet, p.Ops, "/problems/overloaded", "", nil)
	if err != nil && t.Context().Err() == nil {
		t.Errorf("%s did not respond during its fsync: %v", p.ID, err)
	}
}

// fsyncBarrier blocks the first fsync of a log segment that mentions a SKU until a second one arrives.
type fsyncBarrier struct {
	sku     string
	arrived atomic.Int32
	open    chan struct{}
}

func (b *fsyncBarrier) appliesTo(call syscallgate.Call) bool {
	file, err := call.OpenFile()
	if err != nil {
		return false // The node has exited.
	}
	defer file.Close()
	if path, err := os.Readlink(file.Name()); err != nil || filepath.Ext(path) != ".log" {
		return false
	}
	const usedBytes = 1 << 20 // The rest of a log segment is still empty.
	content, err := io.ReadAll(io.LimitReader(file, usedBytes))
	return err == nil && bytes.Contains(content, []byte(b.sku))
}

func (b *fsyncBarrier) wait(ctx context.Context) {
	if b.arrived.Add(1) == 2 {
		close(b.open)
	}
	select {
	case <-b.open:
	case <-ctx.Done():
	}
}
