package peers

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

// Environment variables can override the number of rounds and the duration of each measurement.
var (
	rounds              = intFromEnv("PEERS_ROUNDS", 3)
	measurementDuration = secondsFromEnv("PEERS_SECONDS", 3*time.Second)
)

// connectionCounts lists the numbers of connections with which single reservations are measured.
var connectionCounts = []int{64, 256}

func intFromEnv(name string, fallback int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil && n > 0 {
		return n
	}
	return fallback
}

func secondsFromEnv(name string, fallback time.Duration) time.Duration {
	if d, err := time.ParseDuration(os.Getenv(name) + "s"); err == nil && d > 0 {
		return d
	}
	return fallback
}

// TestParts runs the parts of make bench, apart from those of TestSimulatedMachines. Each ratio is of two measurements from
// the same round. The results are valid only on an otherwise idle machine. Each server runs only while it is measured,
// because even an idle cluster uses CPU time.
func TestParts(t *testing.T) {
	b := newBenchmark(t)
	b.subtest("clients", (*benchmark).compareClients)
	b.subtest("tail", (*benchmark).measureTail)
	b.subtest("sustained", (*benchmark).measureSustained)
	b.subtest("patterns", (*benchmark).comparePatterns)
	b.subtest("overload", func(b *benchmark) { b.measureOverload(publishedDropCases) })
	b.subtest("tls", (*benchmark).compareTLS)
	b.subtest("crowds", func(b *benchmark) { b.measureOverload(otherDropCases) })
	b.subtest("cpu", (*benchmark).measureRouterCPUTime)
	b.subtest("memory", (*benchmark).measureMemory)
	b.subtest("chain", (*benchmark).measureChain)
	b.printResults()
}

// benchmark runs measurements and collects their results in a table.
type benchmark struct {
	*testing.T
	*resultTable
	programDir string  // The directory of the built programs.
	builds     []build // The build of this source tree comes first.
	certs      *certificates
	delays     delays // It is empty in the parts that run only on loopback.
}

// subtest runs f as a subtest that records its results in the same table.
func (b *benchmark) subtest(name string, f func(*benchmark)) {
	b.Run(name, func(t *testing.T) {
		sub := *b
		sub.T = t
		f(&sub)
	})
}

func (b *benchmark) printResults() {
	if len(b.rows) == 0 {
		return
	}
	fmt.Printf("\n%s\n", b.resultTable)
}

// build is a Stockade binary to measure.
type build struct {
	program string
	label   string // The prefix of the names of its measurements.
}

// newBenchmark builds the programs. PEERS_BEFORE may name another Stockade binary, which is measured too.
func newBenchmark(t *testing.T) *benchmark {
	b := &benchmark{T: t, resultTable: &resultTable{}, programDir: t.TempDir()}
	b.builds = []build{{program: b.buildProgram("../..", "./cmd/stockade")}}
	b.buildProgram(".", "./clouddelays")
	if before := os.Getenv("PEERS_BEFORE"); before != "" {
		if _, err := exec.LookPath(before); err != nil {
			t.Fatalf("BEFORE must be the path of a stockade binary: %v", err)
		}
		b.builds = append(b.builds, build{program: before, label: "before: "})
	}
	certs, err := createCertificates(t.Context(), b.builds[0].program, filepath.Join(b.programDir, "certs"))
	b.must(err)
	b.certs = certs
	return b
}

// buildProgram builds a command of a module into programDir, and returns its path.
func (b *benchmark) buildProgram(moduleDir, command string) string {
	if out, err := exec.Command("go", "build", "-C", moduleDir, "-o", b.programDir, command).CombinedOutput(); err != nil {
		b.Fatalf("cannot build %s: %v: %s", command, err, out)
	}
	return filepath.Join(b.programDir, filepath.Base(command))
}

func (b *benchmark) must(err error) {
	if err != nil {
		b.Helper()
		b.Fatal(err)
	}
}

// measurement runs for the given duration and returns its result, which is usually successful requests per second.
type measurement func(time.Duration) float64

// turnDuration is how long one measurement runs before interleave switches to the next.
const turnDuration = 500 * time.Millisecond

// interleave runs measurements in short turns and returns the mean result of each, so that noise on a shared
// machine affects all of them alike. The order is random, because the background work of one server can slow down
// the next.
func (b *benchmark) interleave(loads ...measurement) []float64 {
	rates, turns := make([]float64, len(loads)), max(1, int(measurementDuration/turnDuration))
	for range turns {
		for _, i := range rand.Perm(len(loads)) {
			rates[i] += loads[i](turnDuration) / float64(turns)
		}
	}
	return rates
}
