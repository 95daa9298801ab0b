package scripts

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// standInMake replaces make. It records its targets, and fails if FAIL names one of them. The target test skips a test
// of the full suite, which the target that RUNS_FULL_TEST names then runs.
const standInMake = `#!/bin/sh
for argument in "$@"; do
  case $argument in -* | *=*) continue ;; esac
  echo "$argument" >>targets
  [ "$argument" != test ] || echo 'skipped full ./shard TestLong' >>"$TEST_SUITE_LOG"
  [ "$argument" != "${RUNS_FULL_TEST-test-state}" ] || echo 'ran full ./shard TestLong' >>"$TEST_SUITE_LOG"
  [ "$argument" != "${FAIL:-}" ] || { echo '--- FAIL: TestBroken (0.00s)'; exit 2; }
done
`

// ciRun is the result of one call of .ci/run.
type ciRun struct {
	t       *testing.T
	command string
	output  string
	err     error
	targets []string
}

func newRepositoryWithCI(t *testing.T) repository {
	t.Helper()
	needTools(t, "awk")
	r := newRepository(t, ".ci/run", "scripts/forgotten-tests.awk")
	r.write("tools/make", standInMake)
	r.write("tools/go", "#!/bin/sh\n")
	r.write("tools/chrt", "#!/bin/sh\nshift 2\nexec \"$@\"\n") // The real one would wait until the other tests leave the CPU idle.
	return r
}

func (r repository) runCI(command string) ciRun {
	r.t.Helper()
	r.write("targets", "")
	output, err := r.run(`PATH="$PWD/tools:$PATH" ` + command)
	return ciRun{t: r.t, command: command, output: output, err: err, targets: strings.Fields(r.mustRun("sort targets"))}
}

// expect checks whether the run succeeded, and that its output has lines that match the patterns.
func (c ciRun) expect(wantSuccess bool, patterns ...string) {
	c.t.Helper()
	if (c.err == nil) != wantSuccess {
		c.t.Errorf("%s returned %v, want success to be %v:\n%s", c.command, c.err, wantSuccess, c.output)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)^" + pattern).MatchString(c.output) {
			c.t.Errorf("the output of %s has no line that matches %q:\n%s", c.command, pattern, c.output)
		}
	}
}

func (c ciRun) expectTargets(want ...string) {
	c.t.Helper()
	slices.Sort(want)
	if !slices.Equal(c.targets, want) {
		c.t.Errorf("%s ran the targets %v, want %v", c.command, c.targets, want)
	}
}

// TestPartsAddUpToTheWholeRun runs the parts one by one, as the hosted CI does.
func TestPartsAddUpToTheWholeRun(t *testing.T) {
	r := newRepositoryWithCI(t)
	whole, help := r.runCI(".ci/run"), r.runCI(".ci/run --help")
	targets := []string{"deps"} // Only the whole run installs all tools in advance.
	for name := range strings.FieldsSeq(r.mustRun(".ci/run --list")) {
		row := name + ` +passed +\d+m\d\ds +\d+m\d\ds$`
		part := r.runCI(".ci/run " + name)
		part.expect(true, row)
		whole.expect(true, row)
		help.expect(true, "  "+name+" ")
		if len(part.targets) == 0 {
			t.Errorf("the part %s ran no target, want at least one", name)
		}
		targets = append(targets, part.targets...)
	}
	whole.expectTargets(targets...)
}

func TestFailedPartIsNamed(t *testing.T) {
	r := newRepositoryWithCI(t)
	for target, part := range map[string]string{"test-race": "race", "test-containers": "packages", "sim": "sim", "systems": "platforms"} {
		r.runCI("FAIL="+target+" .ci/run").expect(false,
			part+" +FAILED ", "interfaces +passed ", "state +passed ", "--- FAIL: TestBroken", `To repeat this part, run: \.ci/run `+part+"$")
		r.runCI(".ci/run " + part).expect(true)
	}
}

func TestFailedQuickTestsEndTheRun(t *testing.T) {
	r := newRepositoryWithCI(t)
	r.runCI(".ci/run").expect(true) // The results of this run must not count in the next one.
	run := r.runCI("FAIL=test .ci/run sim quick e2e lint")
	run.expect(false, "quick +FAILED ", "e2e +not run ", `Then run the remaining parts: \.ci/run e2e sim$`)
	run.expectTargets("lint", "test")
}

func TestTestInNoPartFailsTheRun(t *testing.T) {
	r := newRepositoryWithCI(t)
	r.runCI(".ci/run").expect(true) // The logs of this run must not count in the next one.
	r.runCI("RUNS_FULL_TEST= .ci/run").expect(false, `No part of CI ran TestLong in \./shard`)
}

func TestUnknownPartRunsNothing(t *testing.T) {
	run := newRepositoryWithCI(t).runCI(".ci/run quick qick")
	run.expect(false, `Unknown part "qick"\. Choose from: lint quick `)
	run.expectTargets()
}
