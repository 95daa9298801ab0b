package e2e

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestSecondSignal blocks the graceful shutdown of "stockade dev" with a request that never ends. The readiness
// probe must fail during the shutdown, and a second signal must end the process immediately. The process leaves its
// temporary directory behind, and the next start must remove that directory.
func TestSecondSignal(t *testing.T) {
	p := &proctest.Process{ID: "dev", Dir: t.TempDir(), Args: clitest.WithFreePortFlags("dev", "--nodes", "1", "--shards", "1")}
	p.StartWithCleanup(t)
	p.WaitUntilReady(t)
	c, err := net.Dial("tcp", p.HTTP)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	// "100 Continue" shows that the handler is running. It waits for the body for longer than this test lasts.
	if _, err := c.Write([]byte("POST /v1/reservations HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n" +
		"Content-Length: 10\r\nExpect: 100-continue\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(c).ReadString('\n'); err != nil || !strings.Contains(line, "100 Continue") {
		t.Fatalf("read %q (error %v), want 100 Continue", line, err)
	}
	p.Signal(t, syscall.SIGTERM)
	await.Eventually(t, "/readyz fails", func() error {
		a, err := apitest.Call(http.MethodGet, p.Ops, "/readyz", "", nil)
		if err != nil {
			t.Fatalf("the admin port closed before the shutdown was complete: %v", err)
		}
		if a.Status != http.StatusServiceUnavailable {
			return fmt.Errorf("/readyz is %d", a.Status)
		}
		return nil
	})
	if !p.IsRunning() {
		t.Fatal("the process exited, want it to wait for the request")
	}
	p.Signal(t, syscall.SIGTERM)
	p.Wait(t)
	if status, ok := p.Cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || !status.Signaled() {
		t.Errorf("the process ended with %v, want it killed by the signal", p.Cmd.ProcessState)
	}

	left := func() string {
		found, err := filepath.Glob(filepath.Join(p.Dir, "stockade-dev-*"))
		if err != nil || len(found) != 1 {
			t.Fatalf("found the temporary directories %v (error %v), want exactly one", found, err)
		}
		return found[0]
	}
	before := left()
	p.Start(t)
	p.WaitUntilReady(t)
	if left() == before || !strings.Contains(p.LogTail(), "removed temporary directories") || !strings.Contains(p.LogTail(), before) {
		t.Errorf("want %s to be removed and its removal logged, but the log is: %s", before, p.LogTail())
	}
}
