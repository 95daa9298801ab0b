package e2e

import (
	"os"
	"strconv"
	"testing"

	"stockade/tests/harness/proctest"
)

func TestMain(m *testing.M) { proctest.Main(m) }

// numberFromEnvOrSkip returns the number in an environment variable. If the variable is not set, it skips the test
// and names the make target that runs it.
func numberFromEnvOrSkip(t *testing.T, env, target string) float64 {
	t.Helper()
	if os.Getenv(env) == "" {
		t.Skipf("long test: run make %s", target)
	}
	return numberFromEnv(t, env, 0)
}

func numberFromEnv(t *testing.T, env string, fallback float64) float64 {
	t.Helper()
	text := os.Getenv(env)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		t.Fatalf("%s must be a number: %v", env, err)
	}
	return n
}
