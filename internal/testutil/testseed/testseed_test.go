package testseed

import (
	"fmt"
	"slices"
	"testing"
)

// recordedTest is a test that can fail without failing the real one.
type recordedTest struct {
	testing.TB
	hasFailed bool
	cleanups  []func()
	logged    []string
}

func (r *recordedTest) Name() string     { return "TestSale/grown" }
func (r *recordedTest) Failed() bool     { return r.hasFailed }
func (r *recordedTest) Cleanup(f func()) { r.cleanups = append(r.cleanups, f) }
func (r *recordedTest) Log(args ...any)  { r.logged = append(r.logged, fmt.Sprint(args...)) }

func (r *recordedTest) finish() {
	for _, cleanup := range r.cleanups {
		cleanup()
	}
}

func TestSeedIsConstantByDefault(t *testing.T) {
	t.Setenv(Env, "")
	if seed := Seed(t); seed != defaultSeed {
		t.Errorf("Seed returned %d, want %d", seed, defaultSeed)
	}
	t.Setenv(Env, "soon")
	if seed, err := Configured(); err == nil {
		t.Errorf("Configured returned %d for a word, want an error", seed)
	}
}

func TestFailureLogsItsCommand(t *testing.T) {
	t.Setenv(Env, "40")
	t.Setenv("TEST_SUITE", "slow")
	t.Setenv("SALE_BUYERS", "96")
	t.Setenv("SALE_UNSET", "")
	command := func(seed int) []string {
		return []string{fmt.Sprintf("to repeat: TEST_SEED=%d TEST_SUITE=slow SALE_BUYERS='96' "+
			"go test -count 1 -timeout 0 -run '^TestSale$' ./internal/testutil/testseed", seed)}
	}
	for name, c := range map[string]struct {
		failingSeed uint64
		failsAtEnd  bool
		wantSeeds   []uint64
		wantLogged  []string
	}{
		"no failure":     {wantSeeds: []uint64{40, 41, 42}},
		"one seed fails": {failingSeed: 41, wantSeeds: []uint64{40, 41}, wantLogged: command(41)},
		"the sum fails":  {failsAtEnd: true, wantSeeds: []uint64{40, 41, 42}, wantLogged: command(40)},
	} {
		test := &recordedTest{TB: t}
		var seeds []uint64
		for seed := range Seeds(test, 3, "SALE_BUYERS", "SALE_UNSET") {
			seeds = append(seeds, seed)
			test.hasFailed = seed == c.failingSeed
		}
		test.hasFailed = test.hasFailed || c.failsAtEnd
		test.finish()
		if !slices.Equal(seeds, c.wantSeeds) || !slices.Equal(test.logged, c.wantLogged) {
			t.Errorf("%s: the test ran %v and logged %q, want %v and %q", name, seeds, test.logged, c.wantSeeds, c.wantLogged)
		}
	}
}
