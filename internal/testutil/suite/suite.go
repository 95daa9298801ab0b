// Package suite lets a test declare that it is too slow for "go test ./...", or that it needs another program.
//
// The variable TEST_SUITE selects a suite by its name. Without it, a test binary runs the quick suite, unless -run selects
// tests by name. A test that you ask for is therefore never skipped for being slow.
package suite

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
)

// Env is the environment variable that selects a suite.
const Env = "TEST_SUITE"

// Suite is a set of tests. Each suite includes the ones before it.
type Suite int

const (
	// Quick has every test that requires no other suite. "make test" runs it.
	Quick Suite = iota
	// Slow adds tests that take seconds. "make check" runs it with the race detector.
	Slow
	// Full adds the tests that start processes or are too slow for the race detector, and larger runs of randomized tests.
	// "make check" runs it for the packages that the Makefile names, and fails if that omits a test.
	Full
)

var names = []string{Quick: "quick", Slow: "slow", Full: "full"}

// String returns the name that selects the suite.
func (s Suite) String() string { return names[s] }

// Require skips the test unless this run includes s.
func Require(t testing.TB, s Suite) {
	t.Helper()
	runs := Includes(s)
	logDecision(t, s.String(), runs)
	if !runs {
		t.Skipf("to run this test, set %s=%v", Env, s)
	}
}

// Includes reports whether this run includes s.
func Includes(s Suite) bool { return Selected() >= s }

// Selected returns the suite of this run. It panics if TEST_SUITE is invalid, so that a typo cannot skip tests.
func Selected() Suite {
	selected, err := choose(os.Getenv(Env), flag.Lookup("test.run").Value.String())
	if err != nil {
		panic(err)
	}
	return selected
}

func choose(name, runPattern string) (Suite, error) {
	switch {
	case slices.Contains(names, name):
		return Suite(slices.Index(names, name)), nil
	case name != "":
		return Quick, fmt.Errorf("%s is %q, but must be one of %q", Env, name, names)
	case runPattern != "":
		return Full, nil
	}
	return Quick, nil
}
