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

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
)

// TestSecondSignal hangs a graceful stop of a dev on a request that never ends, and sends a
// second signal: the process must be gone at once. Before that the probe must say that it
// does not want work any more. It leaves its temporary directory, which the next dev removes.
func TestSecondSignal(t *testing.T) {
	p := &process{id: "dev", dir: t.TempDir(), args: clitest.OnFreePorts("dev", "--nodes", "1", "--shards", "1")}
	p.startWithCleanup(t)
	p.waitUntilReady(t)
	c, err := net.Dial("tcp", p.HTTP)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	// "100 Continue" shows that the handler is running and waits for the body, longer than
	// this test.
	if _, err := c.Write([]byte("POST /v1/reservations HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n" +
		"Content-Length: 10\r\nExpect: 100-continue\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(c).ReadString('\n'); err != nil || !strings.Contains(line, "100 Continue") {
		t.Fatalf("%q, %v", line, err)
	}
	p.signal(t, syscall.SIGTERM)
	await.Eventually(t, "/readyz fails", clitest.Timeout, func() error {
		a, err := apitest.Call(http.MethodGet, p.Ops, "/readyz", "", nil)
		if err != nil {
			t.Fatalf("the administration port is gone before the stop is over: %v", err)
		}
		if a.Status != http.StatusServiceUnavailable {
			return fmt.Errorf("/readyz is %d", a.Status)
		}
		return nil
	})
	if !p.isRunning() {
		t.Fatal("the stop did not wait for the request")
	}
	p.signal(t, syscall.SIGTERM)
	p.wait(t)
	if status, ok := p.cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || !status.Signaled() {
		t.Errorf("ended with %v, not by the signal", p.cmd.ProcessState)
	}

	left := func() string {
		found, err := filepath.Glob(filepath.Join(p.dir, "stockade-dev-*"))
		if err != nil || len(found) != 1 {
			t.Fatalf("there are %v, %v", found, err)
		}
		return found[0]
	}
	before := left()
	p.start(t)
	p.waitUntilReady(t)
	if left() == before || !strings.Contains(p.logTail(), "removed temporary directories") || !strings.Contains(p.logTail(), before) {
		t.Errorf("%s is not removed, or the log does not say so: %s", before, p.logTail())
	}
}
