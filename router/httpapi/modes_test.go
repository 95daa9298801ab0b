package httpapi

// The data port has two modes: event loops serve its requests, or net/http alone does. The admin port has no event loops.

import (
	"flag"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"stockade/internal/testutil/suite"
)

// dataPortMode is the current mode. Tests read it only through usesEventLoops.
var dataPortMode = struct {
	hasEventLoops bool

	mu             sync.Mutex
	dependentTests map[string]bool // The top-level tests that have read the mode.
}{dependentTests: map[string]bool{}}

// TestMain runs all tests with event loops. The slow suite then repeats those that depend on the mode, with net/http
// alone. Benchmarks and fuzzing run only with net/http.
func TestMain(m *testing.M) {
	flag.Parse()
	if flag.Lookup("test.bench").Value.String() != "" || flag.Lookup("test.fuzz").Value.String() != "" {
		os.Exit(m.Run())
	}
	dataPortMode.hasEventLoops = true
	code := m.Run()
	if code == 0 && suite.Includes(suite.Slow) && len(dataPortMode.dependentTests) > 0 {
		dataPortMode.hasEventLoops = false
		selectTests(slices.Sorted(maps.Keys(dataPortMode.dependentTests)))
		code = m.Run()
	}
	os.Exit(code)
}

// selectTests limits the next run to some top-level tests. It keeps the selection of subtests from the flag -run.
func selectTests(names []string) {
	run := flag.Lookup("test.run").Value
	pattern := "^(" + strings.Join(names, "|") + ")$"
	if _, subtests, hasSubtests := strings.Cut(run.String(), "/"); hasSubtests {
		pattern += "/" + subtests
	}
	_ = run.Set(pattern) // The flag accepts any string.
}

// usesEventLoops reports whether event loops serve the data port, and records that the test must run in both modes.
func usesEventLoops(t testing.TB) bool {
	name, _, _ := strings.Cut(t.Name(), "/")
	dataPortMode.mu.Lock()
	defer dataPortMode.mu.Unlock()
	dataPortMode.dependentTests[name] = true
	return dataPortMode.hasEventLoops
}

// serveInCurrentMode serves a request through ServeAsync or ServeHTTP.
func serveInCurrentMode(t testing.TB, h http.Handler, w http.ResponseWriter, r *http.Request) {
	if port, ok := h.(*portHandler); !ok || port.isAdminPort || !usesEventLoops(t) || !serveOnLoop(port, w, r) {
		h.ServeHTTP(w, r)
	}
}
