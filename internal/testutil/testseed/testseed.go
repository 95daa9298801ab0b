// Package testseed gives every randomized test its seed. The seed is a constant unless TEST_SEED sets another one, so
// each run of a commit tests the same inputs. "make long-tests" sets a random seed.
//
// A test that fails logs the command that repeats it. The command repeats the test's random choices, but not the order
// of its goroutines.
package testseed

import (
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"stockade/internal/testutil/suite"
)

// Env is the environment variable that sets the seed. It does not start with STOCKADE_, because the program reads
// every such variable as a setting.
const Env = "TEST_SEED"

// defaultSeed is also in examples/shop/tests/launch.py.
const defaultSeed = 1

// Configured returns the seed of this run. Tests call Seed instead, which also reports how to repeat a failure.
func Configured() (uint64, error) {
	text := os.Getenv(Env)
	if text == "" {
		return defaultSeed, nil
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s is %q, want a non-negative integer", Env, text)
	}
	return seed, nil
}

// Seed returns the seed of a test. The variables name the other environment variables that the test reads, so that
// the command that repeats a failure can set them too.
func Seed(t testing.TB, variables ...string) uint64 {
	t.Helper()
	return *trackSeed(t, variables)
}

// Seeds returns count consecutive seeds that start with the result of Seed. The sequence ends when the test has failed,
// and the command that repeats the failure then starts with the seed that caused it.
func Seeds(t testing.TB, count int, variables ...string) iter.Seq[uint64] {
	t.Helper()
	current := trackSeed(t, variables)
	first := *current
	return func(yield func(uint64) bool) {
		for offset := range uint64(count) {
			*current = first + offset
			if !yield(*current) || t.Failed() {
				return
			}
		}
		*current = first // A later failure concerns all the seeds together.
	}
}

// trackSeed returns a variable that has the configured seed. If the test fails, trackSeed logs a command with the
// variable's last value.
func trackSeed(t testing.TB, variables []string) *uint64 {
	t.Helper()
	seed, err := Configured()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		t.Helper()
		if t.Failed() {
			t.Log("to repeat: " + repeatCommand(t, seed, variables))
		}
	})
	return &seed
}

// repeatCommand returns a shell command for the root of the repository.
func repeatCommand(t testing.TB, seed uint64, variables []string) string {
	settings := []string{fmt.Sprintf("%s=%d", Env, seed), fmt.Sprintf("%s=%v", suite.Env, suite.Selected())}
	for _, name := range variables {
		if value := os.Getenv(name); value != "" {
			settings = append(settings, fmt.Sprintf("%s='%s'", name, value))
		}
	}
	directory, name := suite.Locate(t)
	return fmt.Sprintf("%s go test -count 1 -timeout 0 -run '^%s$' %s", strings.Join(settings, " "), name, directory)
}

// Rand returns a generator that starts from the result of Seed. The generator is safe for concurrent use.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return NewRand(Seed(t))
}

// NewRand returns a generator that is safe for concurrent use, for one of the seeds of a test.
func NewRand(seed uint64) *rand.Rand {
	return rand.New(&lockedSource{source: rand.NewPCG(seed, 0)})
}

// Reader returns an endless stream of bytes that depend on the result of Seed.
func Reader(t testing.TB) io.Reader {
	t.Helper()
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], Seed(t))
	return rand.NewChaCha8(key)
}

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
