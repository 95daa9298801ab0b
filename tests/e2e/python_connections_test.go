package e2e

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

// closedConnectionScript makes two calls, has the node close its connections, and makes a call that gets 401. That
// status does not settle earlier attempts, so the outcome is unknown if the client first used the closed connection.
// The sockets have descriptors above 1023, which select cannot handle.
const closedConnectionScript = `
import http.client, os, resource, stockade
_, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
while os.open(os.devnull, os.O_RDONLY) < 1024:
    pass
client = stockade.Stockade(os.environ["NODE"], ca=os.environ["CA"])
client.cancel("r-1")
client.cancel("r-1")
closer = http.client.HTTPConnection(os.environ["CLOSER"])
closer.request("POST", "/")
closer.getresponse()
try:
    client.cancel("r-unauthorized")
except stockade.StockadeError as error:
    print(error.code, error.unknown, end="")
`

// TestPythonReplacesClosedConnection checks that the Python client reuses an idle connection only while it is open.
func TestPythonReplacesClosedConnection(t *testing.T) {
	t.Parallel()
	needClients(t)
	for _, scheme := range []string{"http", "https"} {
		t.Run(scheme, func(t *testing.T) {
			node := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if strings.Contains(r.URL.Path, "r-unauthorized") {
					w.WriteHeader(http.StatusUnauthorized)
					fmt.Fprint(w, `{"status":401,"code":"unauthorized","detail":"the token is unknown"}`)
					return
				}
				fmt.Fprint(w, `{"id":"r-1","status":"canceled"}`)
			}))
			var connections atomic.Int64
			node.Config.ConnState = func(_ net.Conn, state http.ConnState) {
				if state == http.StateNew {
					connections.Add(1)
				}
			}
			authority := filepath.Join(t.TempDir(), "ca.crt")
			if scheme == "https" {
				node.StartTLS()
				certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})
				if err := os.WriteFile(authority, certificate, 0o600); err != nil {
					t.Fatal(err)
				}
			} else {
				node.Start()
			}
			defer node.Close()
			closer := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { node.CloseClientConnections() }))
			defer closer.Close()

			env := []string{"NODE=" + node.URL, "CA=" + authority, "CLOSER=" + closer.Listener.Addr().String()}
			f := shellDir{t: t, dir: filepath.Join(clientsDir, "python"), env: env}
			if got, want := string(f.run("python3 -B -", []byte(closedConnectionScript))), "unauthorized False"; got != want {
				t.Errorf("the code and the unknown attribute of the error are %q, want %q", got, want)
			}
			if got := connections.Load(); got != 2 {
				t.Errorf("the client opened %d connections, want 2", got)
			}
		})
	}
}
