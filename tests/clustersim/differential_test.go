package clustersim

import (
	"os"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
)

const (
	// stepsPerScript is the length of a random script.
	stepsPerScript = 50
	// scriptsPerSeed is the number of scripts for each unit of CLUSTERSIM_SEEDS, which counts longer simulations.
	scriptsPerSeed = 4
	// shortScripts is the number of scripts outside the full suite.
	shortScripts = 2
	// threeNodesEvery says how often a script runs the shards on three nodes, which is four times as slow as on one.
	threeNodesEvery = 8
	// maxShrinkRuns bounds the attempts to shorten a failing script.
	maxShrinkRuns = 150
)

// expectedCoverage lists the operations that must succeed at least once in a run of at least so many scripts. CI
// runs 16 scripts.
var expectedCoverage = []struct {
	scripts    uint64
	operations []string
}{
	{16, []string{"reservations", "waitlist", "confirm", "cancel", "change", "ship", "return"}},
	{16, []string{"restock", "adjust", "count", "PUT", "PATCH"}},
	{48, []string{"extend", "exchange", "move", "pause", "resume", "DELETE", "cancel-shipment"}},
}

// TestDifferential sends the same random calls to a cluster with one active shard and to a cluster with several. It
// compares every response and the state after every step, and allows only the documentedDifferences.
//
// Every third script starts with one active shard and activates the others later.
func TestDifferential(t *testing.T) {
	count := scriptsPerSeed * uintFromEnv(t, seedsEnv, defaultSeeds)
	if !suite.Includes(suite.Full) {
		count = shortScripts
	}
	allowed, succeeded := map[string]int{}, map[string]int{}
	for seed := range testseed.Seeds(t, int(count), seedsEnv) {
		nodes := 1
		if seed%threeNodesEvery == 0 {
			nodes = defaultHosts
		}
		result := runRandomScript(t, seed, nodes)
		if result.undocumented != nil {
			result = shrinkScript(t, nodes, result)
			t.Fatalf("undocumented difference on %d node(s): %v\n"+
				"To replay the shortened script, save it in %s and run TestDifferentialScripts:\n\n%v",
				nodes, result.undocumented, savedScripts, result.script)
		}
		for name, n := range result.allowed {
			allowed[name] += n
		}
		for operation, n := range result.succeeded {
			succeeded[operation] += n
		}
	}
	t.Logf("%d scripts\nsuccessful calls: %v\ndocumented differences: %v", count, succeeded, allowed)
	for _, expected := range expectedCoverage {
		for _, operation := range expected.operations {
			if count >= expected.scripts && succeeded[operation] == 0 {
				t.Errorf("expected a successful %q call in %d scripts, but there was none", operation, count)
			}
		}
	}
}

// savedScripts matches the files with scripts that once showed an undocumented difference.
const savedScripts = "testdata/differential/*.txt"

// TestDifferentialScripts replays the saved scripts.
func TestDifferentialScripts(t *testing.T) {
	files, err := filepath.Glob(savedScripts)
	if err != nil || len(files) == 0 {
		t.Fatalf("found no scripts in %s: %v", savedScripts, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			script, err := parseScript(string(text))
			if err != nil {
				t.Fatal(err)
			}
			if result := replayScript(t, 1, script); result.undocumented != nil {
				t.Errorf("undocumented difference: %v\nafter these calls:\n\n%v", result.undocumented, result.script)
			}
		})
	}
}

func runRandomScript(t *testing.T, seed uint64, nodes int) *comparison {
	generator := newCallGenerator(seed)
	splits := seed%3 == 0
	return compareClusters(t, nodes, splits, func(c *comparison) {
		c.runStep(generator.catalogStep())
		for i := range stepsPerScript {
			if splits && i == stepsPerScript/3 {
				c.runStep(generator.split())
			}
			c.runStep(generator.step(c.after))
		}
	})
}

func replayScript(t *testing.T, nodes int, script callScript) *comparison {
	return compareClusters(t, nodes, script.splits(), func(c *comparison) {
		for _, step := range script {
			c.runStep(step)
		}
	})
}

// shrinkScript removes calls from a failed script for as long as the same kind of mismatch remains.
func shrinkScript(t *testing.T, nodes int, failed *comparison) *comparison {
	runs := 0
	for size := max(1, len(failed.script.calls())/4); size > 0; {
		length := len(failed.script.calls())
		for first := length - size; first >= 0 && runs < maxShrinkRuns; first -= size {
			runs++
			result := replayScript(t, nodes, failed.script.without(first, size))
			if result.undocumented != nil && result.undocumented.signature() == failed.undocumented.signature() {
				failed = result
			}
		}
		if size > 1 || len(failed.script.calls()) == length {
			size /= 2
		}
	}
	return failed
}
