package shardrpc

import (
	"fmt"
	"testing"

	"stockade/internal/skuname"
)

func TestSpellingSetMatchesAllSpellingsAndFewOtherSKUs(t *testing.T) {
	const count = 10_000
	folded := make(map[string]bool)
	for i := range count {
		folded[skuname.Fold(fmt.Sprint("Mug-", i))] = true
	}
	set := NewSpellingSet(folded)
	firstBitsOnly := SpellingSet{SpellingBits: set.SpellingBits} // A node of format 12 reads the set like this.
	unrelated := 0
	for i := range count {
		spelling := fmt.Sprint("00ＭUG-", i)
		if hash := skuname.Hash(spelling); !set.matchesHash(hash) || !firstBitsOnly.matchesHash(hash) {
			t.Fatalf("the set does not match %s", spelling)
		}
		if set.matchesHash(skuname.Hash(fmt.Sprint("Mug-", count+i))) {
			unrelated++
		}
	}
	if unrelated > count/1000 {
		t.Errorf("the set matches %d of %d unrelated SKUs, want at most 0.1%%", unrelated, count)
	}
}
