package repository

import (
	"regexp"
	"strings"
	"testing"
)

// unseededCall matches the calls that choose their own seed: those of rapid and testing/quick, and the top-level
// functions of math/rand. It does not match crypto/rand's Read and Text, which generate keys and filler.
var unseededCall = regexp.MustCompile(
	`\brapid\.(Make)?Check\(|\bquick\.Check\(.*, nil\)|(^|[^.\w])rand\.(N|U?[iI]nt\w*|\w*Float\d+|Perm|Shuffle)[(\[]`)

// TestRandomTestsHaveSeeds finds tests whose inputs would differ in every run.
func TestRandomTestsHaveSeeds(t *testing.T) {
	for name, text := range readRepositoryFiles(t) {
		isTest := strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "tests/") && strings.HasSuffix(name, ".go")
		isBenchmark := strings.HasPrefix(name, "bench/peers/")
		if !isTest || isBenchmark {
			continue
		}
		for _, call := range unseededCall.FindAllString(text, -1) {
			t.Errorf("%s: %q ignores the seed of the run; use internal/testutil/testseed", name, strings.TrimSpace(call))
		}
	}
}
