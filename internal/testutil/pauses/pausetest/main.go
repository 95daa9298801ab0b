// Pausetest runs a test binary, and pauses it for three seconds during randomly chosen tests. It finds tests that
// depend on the speed of the machine. "make test-paused" passes it to "go test -exec".
//
// Usage:
//
//	pausetest [-pauses N] BINARY [ARGUMENT...]
//
// The seed (TEST_SEED) determines the tests, and how long each of them runs before its pause.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"stockade/internal/testutil/testseed"
)

const (
	// pauseDuration is longer than the default timeout of a request.
	pauseDuration = 3 * time.Second

	// maxRepetitions limits how often tests are repeated because they ended before their first pause.
	maxRepetitions = 100_000
)

func main() {
	maxPauses := flag.Int("pauses", 30, "the largest number of pauses")
	flag.Parse()
	if flag.NArg() == 0 || *maxPauses < 1 {
		fmt.Fprintln(os.Stderr, "usage: pausetest [-pauses N] BINARY [ARGUMENT...], with at least one pause")
		os.Exit(2)
	}
	seed, err := testseed.Configured()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	if err := testWithPauses(flag.Args(), seed, *maxPauses); err != nil {
		fmt.Fprintf(os.Stderr, "pausetest with %s=%d: %v\n", testseed.Env, seed, err)
		os.Exit(1)
	}
}

// testWithPauses runs the command of a test binary. It returns nil only if the tests were paused and passed, or if
// there are none.
func testWithPauses(command []string, seed uint64, maxPauses int) error {
	// A suspended process does not react to these signals, so the context must kill it.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGQUIT)
	defer stop()

	names, err := exec.CommandContext(ctx, command[0], "-test.list=^(Test|Fuzz|Example)").Output()
	if err != nil {
		return fmt.Errorf("list the tests: %w", err)
	}
	tests := strings.Count(string(names), "\n")
	if tests == 0 {
		return nil
	}
	random := rand.New(rand.NewPCG(seed, 0))
	for repetitions := 1; repetitions <= maxRepetitions; repetitions *= 10 {
		run := testRun{schedule: newSchedule(random, tests, maxPauses)}
		if err := run.execute(ctx, command, repetitions); err != nil {
			fmt.Fprint(os.Stdout, run.messages.String())
			return fmt.Errorf("the tests failed (pauses: %d): %w", run.pauses, err)
		}
		if run.pauses > 0 {
			fmt.Fprintf(os.Stdout, "pauses: %d, tests: %d, skipped: %d\n", run.pauses, run.started, run.skipped)
			return nil
		}
	}
	return errors.New("the tests always ended before their first pause")
}

// schedule maps the position of a test in the run to the time between the test's start and a pause.
type schedule map[int]time.Duration

// newSchedule chooses tests at random. Their delays range from microseconds to 50 ms, because the durations of tests
// vary as much.
func newSchedule(random *rand.Rand, tests, maxPauses int) schedule {
	s := make(schedule)
	for _, position := range random.Perm(tests)[:min(tests, maxPauses)] {
		longest := 50 * time.Millisecond >> random.IntN(8)
		s[position] = time.Duration(random.Int64N(int64(longest)))
	}
	return s
}
