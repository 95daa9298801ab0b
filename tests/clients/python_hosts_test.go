package clients

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// wsgiApplication creates and uses clients while it is imported, which a prefork server does before it forks. Each
// worker must then leave a silent node and serve concurrent calls, and responds with its process ID.
const wsgiApplication = `
import asyncio, os, threading, stockade
node, ca = os.environ["NODE"], os.environ["CA"]

def reserve_concurrently(client):
    ids = {}
    def reserve(key):
        ids[key] = client.reserve(sku="demo", quantity=1, key=key)["id"]
    keys = [stockade.new_key() for _ in range(20)]
    threads = [threading.Thread(target=reserve, args=(key,)) for key in keys]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert ids == {key: key for key in keys}, ids

used_client = stockade.Stockade(node, ca=ca, timeout=60)
reserve_concurrently(used_client)
asyncio.run(stockade.AsyncStockade(node, ca=ca, timeout=60).reserve(sku="demo", quantity=1))
client = stockade.Stockade(os.environ["SILENT_NODE"], node, ca=ca, timeout=60)

def application(environ, start_response):
    client.reserve(sku="demo", quantity=1)
    reserve_concurrently(used_client)
    start_response("200 OK", [("Connection", "close")])
    return [b"%d" % os.getpid()]
`

// TestPythonInPreforkServers runs the client with TLS in real servers, which replace their worker after each request.
func TestPythonInPreforkServers(t *testing.T) {
	t.Parallel()
	needClients(t)
	for name, command := range map[string]string{
		"uWSGI":                "uwsgi_python3 --http-socket ADDRESS --master --max-requests 1 --min-worker-lifetime 0 --module app",
		"Gunicorn":             "gunicorn --bind ADDRESS --preload --max-requests 1 app",
		"Gunicorn with gevent": "gunicorn --bind ADDRESS --worker-class gevent --preload --max-requests 1 app",
	} {
		t.Run(name, func(t *testing.T) {
			address := startWSGIServer(t, command)
			workers := make(map[string]bool)
			for len(workers) < 2 {
				response := apitest.MustCall(t, http.StatusOK, http.MethodGet, address, "/", "", nil)
				workers[string(response.Body)] = true
			}
		})
	}
}

// startWSGIServer serves wsgiApplication until the test ends, and returns the address that replaced ADDRESS in command.
func startWSGIServer(t *testing.T, command string) string {
	t.Helper()
	address := clitest.RandomLoopbackPrefix() + "1:8000"
	args := strings.Fields(strings.Replace(command, "ADDRESS", address, 1))
	suite.RequireProgram(t, args[0])
	network := newClientNetwork(t, "https")
	node := network.serve(func(w http.ResponseWriter, r *http.Request) { respondWithKeysAsIDs(w, r) })
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = filepath.Dir(testfile.Write(t, "app.py", wsgiApplication))
	cmd.Env = append(os.Environ(),
		"PATH=/usr/bin:/bin", // uWSGI takes its standard library from the first Python in PATH.
		"PYTHONPATH="+filepath.Join(proctest.RepositoryRoot, "router/client/python"), "PYTHONDONTWRITEBYTECODE=1",
		"NODE="+node, "SILENT_NODE="+network.serveSilently(), "CA="+network.ca)
	// Workers would outlive a killed master, so the server gets its own process group.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	proctest.StartServer(t, cmd, address, "/")
	return address
}

func acceptCancel(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprint(w, `{"id":"r-1","status":"canceled"}`)
}
