// Package pauses supports "make test-paused", which pauses the processes of unit tests at random, as a very busy
// machine would.
package pauses

import (
	"os"
	"testing"
)

// Env is set in the environment of a test process that gets paused.
const Env = "TEST_PAUSED"

// SkipRealCluster skips the test if its process gets paused. A harness calls it before it starts nodes in real time,
// because those nodes rightly treat a pause as a failure.
func SkipRealCluster(t testing.TB) {
	t.Helper()
	if os.Getenv(Env) != "" {
		t.Skip("a pause would cause a failover in this test's real cluster")
	}
}
