package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestReplaceNamesTheCluster(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"cluster_id": "c0ffee", "operations": []}`)
	}))
	defer node.Close()
	result := runCLI(t, "cluster", "replace", "b", "--ops-url", node.URL)
	result.ExpectCodeAndStderr(t, exitOK)
	if want := "cluster c0ffee at " + node.URL; !strings.Contains(result.Stdout, want) {
		t.Errorf("the output is %q, want %q in it", result.Stdout, want)
	}
}
