package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
	"stockade/tests/harness/stubrouter"
)

// longTimeouts is an edit for startNginx, so that a busy machine fails no request.
var longTimeouts = []string{"proxy_connect_timeout 2s", "proxy_connect_timeout 60s"}

// TestNginxAfterLostResponses checks that nginx never resends a reserve request that has reached a router, and that
// it keeps using routers that have failed.
func TestNginxAfterLostResponses(t *testing.T) {
	needNginx(t)
	const lost = 4
	var received atomic.Int64
	routers, authority := stubrouter.Start(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if received.Add(1) <= lost {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(http.StatusCreated)
	})
	front := startNginx(t, authority, routers, longTimeouts...)
	for range lost {
		expectStatus(t, sendReserve(t, front, `{}`), http.StatusBadGateway)
	}
	expectStatus(t, sendReserve(t, front, `{}`), http.StatusCreated)
	if got := received.Load(); got != lost+1 {
		t.Errorf("the routers received %d requests, want each of the %d requests once", got, lost+1)
	}
}

// TestNginxTakesFastPath sends each request on a new connection. nginx must still reuse its own connections.
func TestNginxTakesFastPath(t *testing.T) {
	needNginx(t)
	const requests = 10
	stub := stubrouter.StartFastPathChecker(t)
	front := startNginx(t, stub.Authority, stub.Routers, longTimeouts...)
	for range requests {
		conn := sendReserve(t, front, `{}`)
		expectStatus(t, conn, http.StatusOK)
		_ = conn.Close()
	}
	stub.Expect(requests, len(stub.Routers))
}

// TestNginxForwardsRequests checks that the largest body and an escaped target arrive unchanged, and that urgent
// requests never share a connection with others.
func TestNginxForwardsRequests(t *testing.T) {
	needNginx(t)
	type arrival struct {
		Target, Connection string
		BodyBytes          int64
	}
	routers, authority := stubrouter.StartWithHandlers(t, func(id string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			size, _ := io.Copy(io.Discard, r.Body)
			fmt.Fprintf(w, `{"Target":%q,"Connection":%q,"BodyBytes":%d}`, r.RequestURI, id+r.RemoteAddr, size)
		})
	})
	front := startNginx(t, authority, routers, longTimeouts...)
	const maxBatchBytes = 4 << 20
	isUrgentByConnection := make(map[string]bool)
	for _, request := range []struct {
		method, target string
		bodyBytes      int
		isUrgent       bool
	}{
		{http.MethodPost, "/v1/reservations", 2, false},
		{http.MethodPost, "/v1/reservations/batch", maxBatchBytes, false},
		{http.MethodGet, "/v1/reservations/r-1", 0, false},
		{http.MethodGet, "/v1/skus/TEE%5BXL%5D%2F1/availability?buyer_id=a%26b", 0, false},
		{http.MethodPost, "/v1/reservations/r-1/confirm", 2, true},
		{http.MethodPost, "/v1/actions/batch", 2, true},
		{http.MethodGet, "/v1/nodes", 0, true},
	} {
		var body any
		if request.bodyBytes > 0 {
			body = json.RawMessage(`"` + strings.Repeat("x", request.bodyBytes-2) + `"`)
		}
		for range routers {
			var got arrival
			apitest.MustCall(t, http.StatusOK, request.method, front, request.target, "", body).Decode(t, &got)
			if got.Target != request.target || got.BodyBytes != int64(request.bodyBytes) {
				t.Errorf("%+v arrived as %+v, want it unchanged", request, got)
			}
			if wasUrgent, isReused := isUrgentByConnection[got.Connection]; isReused && wasUrgent != request.isUrgent {
				t.Errorf("%+v used a connection of the other upstream", request)
			}
			isUrgentByConnection[got.Connection] = request.isUrgent
		}
	}
	if got, want := len(isUrgentByConnection), 2*len(routers); got != want {
		t.Errorf("nginx used %d connections, want %d, which is one for each upstream and router", got, want)
	}
}

func needNginx(t *testing.T) {
	t.Helper()
	suite.Require(t, suite.Full)
	nginxProgram(t)
}

// nginxProgram returns the path of nginx, or skips the test. Debian keeps the program outside a user's PATH.
func nginxProgram(t *testing.T) string {
	t.Helper()
	return suite.RequireProgram(t, "nginx", "/usr/sbin/nginx")
}

// nginxMainConfig includes the repository's configuration. It runs nginx as one process, which a test can kill, and
// keeps all files in the test's directory.
const nginxMainConfig = `
daemon off;
master_process off;
pid nginx.pid;
error_log stderr;
events {}
http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    scgi_temp_path scgi;
    uwsgi_temp_path uwsgi;
    include %q;
}
`

// startNginx starts nginx with the repository's configuration and two routers, and returns its address. The optional
// edits are pairs of old and new text for the configuration.
func startNginx(t *testing.T, authority string, routers []*proctest.Process, edits ...string) (front string) {
	t.Helper()
	front = clitest.RandomLoopbackPrefix() + "1:8480"
	edits = append([]string{
		"127.0.0.1:8480", front, "127.0.0.1:8500", routers[0].HTTP, "127.0.0.1:8600", routers[1].HTTP, "/etc/nginx/stockade-ca.crt", authority,
	}, edits...)
	config := testfile.Read(t, "../../deploy/nginx/stockade.conf")
	for i := 0; i < len(edits); i += 2 {
		if !strings.Contains(config, edits[i]) {
			t.Fatalf("the nginx configuration does not contain %q, which the test must replace", edits[i])
		}
	}
	included := testfile.Write(t, "stockade.conf", strings.NewReplacer(edits...).Replace(config))
	path := testfile.Write(t, "nginx.conf", fmt.Sprintf(nginxMainConfig, included))
	proctest.StartServer(t, exec.Command(nginxProgram(t), "-e", "stderr", "-p", filepath.Dir(path), "-c", path), front, "/v1/nodes")
	return front
}
