package e2e

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/tests/harness/proctest"
)

const (
	// checkoutsPerRound are concurrent in all libraries but PHP's, so that the libraries also send batches.
	checkoutsPerRound  = 2
	pauseBetweenRounds = 500 * time.Millisecond
	libraryShopStock   = 1_000_000
)

// releasedLibraries are the client libraries of a release, each with a program from testdata/checkouts.
//
// A program runs in the release's source directory, and its arguments are a SKU and the URLs of the cluster. It reads a
// number from each line of its input, and makes that many checkouts of one unit with the library's default settings.
// It prints the status of each order on a line, and exits if a checkout fails.
type releasedLibraries struct {
	sourceDir string
	commands  map[string][]string // by language
}

// librariesOf prepares the programs for the libraries of a release.
func librariesOf(t *testing.T, r *release) releasedLibraries {
	t.Helper()
	sourceDir := filepath.Dir(r.binaryPath(t))
	for _, interpreter := range []string{"node", "python3", "php"} {
		suite.RequireProgram(t, interpreter)
	}
	programs := filepath.Join(proctest.RepositoryRoot, "tests", "e2e", "testdata", "checkouts")
	goProgram := filepath.Join(t.TempDir(), "checkout")
	build := exec.Command("go", "build", "-C", sourceDir, "-trimpath", "-o", goProgram, filepath.Join(programs, "checkout.go"))
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building a program with the Go client of %s failed: %v: %s", r.commit, err, out)
	}
	return releasedLibraries{sourceDir: sourceDir, commands: map[string][]string{
		"go":         {goProgram},
		"typescript": {"node", filepath.Join(programs, "checkout.mjs")},
		"python":     {"python3", filepath.Join(programs, "checkout.py")},
		"php":        {"php", filepath.Join(programs, "checkout.php")},
	}}
}

// libraryShop is a running program that sells its own SKU through one library.
type libraryShop struct {
	sku    string
	input  io.Writer
	output *bufio.Scanner
	rounds *loadRun
}

// startShops starts one shop for each library, which sells through the given processes. The shops pause while gate is
// write-locked.
func (l releasedLibraries) startShops(t *testing.T, targets []*proctest.Process, gate *sync.RWMutex) (shops []*libraryShop) {
	t.Helper()
	var urls []string
	for _, p := range targets {
		urls = append(urls, "http://"+p.HTTP)
	}
	for language, command := range l.commands {
		s := &libraryShop{sku: language + "-through-" + targets[0].ID}
		proctest.CreateSKU(t, targets[0], s.sku, libraryShopStock)
		cmd := exec.CommandContext(t.Context(), command[0], slices.Concat(command[1:], []string{s.sku}, urls)...)
		cmd.Dir = l.sourceDir
		cmd.Env = append(os.Environ(), "PYTHONPATH=router/client/python")
		cmd.Stderr = t.Output()
		input, err := cmd.StdinPipe()
		noError(t, err)
		output, err := cmd.StdoutPipe()
		noError(t, err)
		noError(t, cmd.Start())
		s.input, s.output = input, bufio.NewScanner(output)
		s.rounds = startLoad(fromCallers(1, pauseBetweenRounds), func(int) error {
			gate.RLock()
			defer gate.RUnlock()
			return s.sellRound()
		})
		t.Cleanup(func() {
			s.rounds.stop()
			_ = cmd.Wait() // The end of the test's context has killed the program.
		})
		shops = append(shops, s)
	}
	return shops
}

// sellRound makes one round of checkouts, and returns an error unless all are confirmed.
func (s *libraryShop) sellRound() error {
	if _, err := fmt.Fprintln(s.input, checkoutsPerRound); err != nil {
		return err
	}
	for range checkoutsPerRound {
		s.output.Scan()
		if status := s.output.Text(); status != string(api.StatusConfirmed) {
			return fmt.Errorf("the program printed %q, want the status of a confirmed order", status)
		}
	}
	return nil
}

// stopAndVerify stops the shop. No checkout may have failed, and the cluster must have sold exactly the confirmed units.
func (s *libraryShop) stopAndVerify(t *testing.T, at proctest.Addresses) {
	t.Helper()
	s.rounds.stop()
	s.rounds.expectNoFailures(t, "rounds of checkouts of "+s.sku)
	sold := int64(s.rounds.succeeded * checkoutsPerRound)
	t.Logf("%s: %d checkouts, and the slowest round took %v", s.sku, sold, s.rounds.latency(100))
	stock := reconcileStock(t, at, s.sku)
	if sold == 0 || stock.Committed != sold || stock.Reserved != 0 || stock.OnHand != libraryShopStock {
		t.Errorf("%s has the stock %+v after %d checkouts, want one committed unit for each, and no reserved units", s.sku, stock.Sums, sold)
	}
}
