package scripts

import (
	"regexp"
	"strings"
	"testing"
)

// standInSteps replaces the long tests with targets that print what the real ones would.
const standInSteps = `
long-tests:
	@ONLY='$(ONLY)' scripts/long-tests.sh fails passes uncommitted no-tool skips fails-too renamed test-paused
fails:
	@echo "the cause, with seed $$TEST_SEED."; false
passes:
	@printf '%s\n' '=== RUN   TestSale' '--- PASS: TestSale (1.00s)' 'It ran for $(MINUTES) minutes.'
uncommitted:
	@touch new.txt; scripts/require.sh committed
no-tool:
	@mkdir tools && ln -s "$$(command -v bash)" "$$(command -v dirname)" tools
	@PATH=$$PWD/tools scripts/install.sh conda dotnet dotnet
skips test-paused:
	@printf '%s\n' '=== RUN   TestA/php' '    a_test.go:7: PHP is missing' '=== CONT  TestB' '    b_test.go:9: sold 5'
	@printf '%s\n' '--- PASS: TestA (1.00s)' '    --- SKIP: TestA/php (0.00s)'
fails-too:
	@printf '%s\n' '--- FAIL: TestA (1.00s)' '--- SKIP: TestB (0.00s)' 'Cannot run: no network.'; false
renamed:
	@echo 'ok  stockade/tests/e2e 0.01s [no tests to run]'
`

func newRepositoryWithSteps(t *testing.T) repository {
	t.Helper()
	needTools(t, "make")
	r := newRepository(t, "scripts/long-tests.sh", "scripts/skipped-tests.awk", "scripts/require.sh", "scripts/install.sh")
	r.write("Makefile", standInSteps)
	r.write(".gitignore", "/bin/\n")
	r.mustRun("git add . && git commit -q -m steps")
	return r
}

// expectSummary runs a command, and checks whether it succeeds and that its summary has lines that match the patterns.
func (r repository) expectSummary(command string, wantSuccess bool, patterns ...string) {
	r.t.Helper()
	output, err := r.run(command)
	if (err == nil) != wantSuccess {
		r.t.Errorf("%s returned %v, want success to be %v:\n%s", command, err, wantSuccess, output)
	}
	_, summary, _ := strings.Cut(output, "Long tests of ")
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)^" + pattern).MatchString(summary) {
			r.t.Errorf("the summary of %s has no line that matches %q:\n%s", command, pattern, output)
		}
	}
}

func TestLongTestsReportEveryStep(t *testing.T) {
	r := newRepositoryWithSteps(t)
	r.expectSummary("make long-tests", false,
		`FAILED +fails .*/fails\.log`,
		`passed +passes `,
		`not run +uncommitted .* Commit your changes first`,
		`not run +no-tool .* requires micromamba`,
		`not run +skips .* TestA/php was skipped: PHP is missing$`,
		`FAILED +fails-too `,
		`not run +renamed .* No test in stockade/tests/e2e`,
		`passed +test-paused `,
		`2 passed, 2 failed, 4 not run$`,
	)
	if log := r.mustRun("cat bin/long-tests/*/fails.log"); !strings.Contains(log, "the cause") {
		t.Errorf("the log of the failed step is %q, want the step's output", log)
	}
}

func TestLongTestsChooseSeeds(t *testing.T) {
	r := newRepositoryWithSteps(t)
	usedSeed := func(command string) string {
		output, _ := r.run(command)
		match := regexp.MustCompile(`repeat with: TEST_SEED=(\d+) make fails`).FindStringSubmatch(output)
		if match == nil || !strings.Contains(r.mustRun("cat bin/long-tests/*/fails.log"), "seed "+match[1]+".") {
			t.Fatalf("%s did not print a command with the seed of the failed step:\n%s", command, output)
		}
		return match[1]
	}
	if first, second := usedSeed("make long-tests ONLY=fails"), usedSeed("make long-tests ONLY=fails"); first == second {
		t.Errorf("two runs used the seed %s, want different seeds", first)
	}
	if seed := usedSeed("make long-tests ONLY=fails TEST_SEED=7"); seed != "7" {
		t.Errorf("the run used the seed %s, want the given 7", seed)
	}
}

func TestLongTestsInParts(t *testing.T) {
	r := newRepositoryWithSteps(t)
	r.expectSummary("make long-tests ONLY='passes test-paused' MINUTES=5", true,
		`passed +passes +\S+ +MINUTES=5$`, `not run +fails .* not been started`)
	r.expectSummary("make long-tests ONLY=skips", false, `passed +passes `, `not run +skips .* was skipped`)
	r.expectSummary("echo >>Makefile && make long-tests ONLY=test-paused", true, `not run +passes `)
	r.expectSummary("touch new.go && MINUTES=1 make long-tests ONLY=passes CHAOS_ONLY=disk", true,
		`passed +passes +\S+ +CHAOS_ONLY=disk MINUTES=1$`, `not run +test-paused `)

	if output, err := r.run("make long-tests ONLY=pass"); err == nil || !strings.Contains(output, `Unknown step "pass"`) {
		t.Errorf("a misspelled step printed %q and returned %v, want an error that names it", output, err)
	}
}
