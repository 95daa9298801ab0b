package cli

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/problems"
)

// TestCommandsThroughRouter runs the commands that must contact other processes than the one in --ops-url.
func TestCommandsThroughRouter(t *testing.T) {
	suite.Require(t, suite.Slow)
	useNewCluster := func() {
		node := startCLI(t, clitest.WithFreePortFlags("dev", "--seed", "none", "--nodes", "1")...).addrs
		router := startCLI(t, "router", "--initial-cluster", "n1="+node.Peer, "--http", "127.0.0.1:0", "--ops", "127.0.0.1:0").addrs
		t.Setenv("STOCKADE_OPS_URL", "http://"+router.Ops)
	}
	backup := filepath.Join(t.TempDir(), "a.backup")
	bundle := filepath.Join(t.TempDir(), "support.zip")
	useNewCluster()
	runCLI(t, "backup", backup).ExpectCodeAndStderr(t, exitOK)

	runCLI(t, "support", "--to", bundle)
	files, err := zip.OpenReader(bundle)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	if metrics, _ := fs.Glob(files, "*/*/metrics.txt"); len(metrics) != 2 {
		t.Errorf("the bundle has %v, want the metrics of the node and the router", metrics)
	}

	useNewCluster()
	runCLI(t, "restore", "--yes", backup).ExpectCodeAndStderr(t, exitOK)
}

// TestRouterDoesNotLeadToAnotherCluster lets a router list an address at which this machine finds another cluster.
func TestRouterDoesNotLeadToAnotherCluster(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/cluster" {
			t.Errorf("the other cluster got %s %s, want only requests for its status", r.Method, r.URL)
		}
		fmt.Fprint(w, `{"cluster_id":"other"}`)
	}))
	defer other.Close()
	router := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/cluster" {
			http.Error(w, `{"status":404,"code":"`+problems.PathNotFound+`"}`, http.StatusNotFound)
			return
		}
		fmt.Fprintf(w, `{"cluster_id":"ours","nodes":[{"ops":%q}]}`, other.Listener.Addr())
	}))
	defer router.Close()
	for command, path := range map[string]string{"backup": t.TempDir(), "restore": os.DevNull} {
		runCLI(t, command, path, "--yes", "--ops-url", router.URL).ExpectCodeAndStderr(t, exitError, "is not a node of cluster ours")
	}
}
