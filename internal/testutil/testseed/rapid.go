package testseed

import (
	"flag"
	"strconv"
	"sync"
	"testing"

	"pgregory.net/rapid"
)

// rapidIsSeeded guards rapid's seed, which all tests of a binary share.
var rapidIsSeeded sync.Once

// Check is rapid.Check with the result of Seed.
func Check(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	seed := Seed(t)
	rapidIsSeeded.Do(func() {
		// rapid's own failure message suggests this flag, so a value from the command line stays.
		rapidSeed := flag.Lookup("rapid.seed").Value
		if rapidSeed.String() != "0" {
			return
		}
		// rapid chooses a random seed instead of 0.
		if err := rapidSeed.Set(strconv.FormatUint(max(seed, 1), 10)); err != nil {
			t.Fatal(err)
		}
	})
	rapid.Check(t, property)
}
