package bench

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"stockade/router/api"
	"stockade/router/client"
)

// TestWorkerReportsTheCause checks that a worker distinguishes the errors of Stockade from those of a proxy.
func TestWorkerReportsTheCause(t *testing.T) {
	for _, row := range []struct {
		status     int
		body, want string
	}{
		{502, "<h1>Bad Gateway</h1>", "HTTP 502"},
		{403, `{"code":"blocked"}`, "HTTP 403"},
		{403, `{"status":403,"code":"forbidden"}`, "HTTP 403 forbidden"},
		{409, `{"status":409,"code":"reservation-expired"}`, "HTTP 409 reservation-expired"},
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(row.status)
			fmt.Fprint(w, row.body)
		}))
		defer node.Close()
		cfg := DefaultConfig()
		cfg.Nodes = []string{node.Listener.Addr().String()}
		cfg.Connections = 1
		cfg.Timeout = time.Minute
		pool := newWorkerPool(&cfg)
		if got := pool.acquire()(call{op: opConfirm, reservationID: "r-1"}).cause; got.String() != row.want {
			t.Errorf("the response %d %s has the cause %q, want %q", row.status, row.body, got, row.want)
		}
		pool.close()
	}
}

// TestBrokenTargetIsExplained uses a status that the Go client does not retry, so that the check ends immediately.
func TestBrokenTargetIsExplained(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
	}))
	defer proxy.Close()
	cfg := newFakeCluster(t, "").config(CrowdWorkload)
	cfg.Nodes = []string{proxy.Listener.Addr().String()}
	if _, err := Run(t.Context(), cfg, "test", nil); err == nil || !strings.Contains(err.Error(), "the target returned HTTP 403") {
		t.Errorf("got the error %v, want it to name the status of the target", err)
	}
}

func TestCauseOfError(t *testing.T) {
	for _, row := range []struct {
		err  error
		want Cause
	}{
		{&client.Error{Problem: &api.Problem{Status: 502, Code: "http-502"}}, Cause{Status: 502}},
		{&client.Error{Problem: &api.Problem{Status: 503, Code: "overloaded"}, Err: context.DeadlineExceeded}, causeOverloaded},
		{&client.Error{Err: fmt.Errorf("queued: %w", context.DeadlineExceeded)}, causeTimeout},
		{&client.Error{Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}, causeConnectionRefused},
		{os.NewSyscallError("socket", syscall.EMFILE), causeGeneratorSockets},
		{fasthttp.ErrTimeout, causeTimeout},
		{fasthttp.ErrConnectionClosed, causeConnectionFailed},
	} {
		if got := causeOfError(row.err); got != row.want {
			t.Errorf("causeOfError(%v) returned %+v, want %+v", row.err, got, row.want)
		}
	}
}
