// Package testseed lets you repeat a randomized test. Every such test reads its seed from the same environment
// variable, and prints the seed when it fails.
package testseed

import (
	"os"
	"strconv"
	"testing"
)

// Env is the environment variable that sets the seed. It does not start with STOCKADE_, because the program reads
// every such variable as a setting.
const Env = "TEST_SEED"

// FromEnv returns the seed that Env sets. It returns false if Env is not set, and fails the test if the value is not
// a number.
func FromEnv(t testing.TB) (uint64, bool) {
	t.Helper()
	text := os.Getenv(Env)
	if text == "" {
		return 0, false
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s is %q, want a non-negative integer", Env, text)
	}
	return seed, true
}
