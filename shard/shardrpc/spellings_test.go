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
	unrelated := 0
	for i := range count {
		if spelling := fmt.Sprint("00ＭUG-", i); !set.matches(skuname.Hash(spelling)) {
			t.Fatalf("the set does not match %s", spelling)
		}
		if set.matches(skuname.Hash(fmt.Sprint("Mug-", count+i))) {
			unrelated++
		}
	}
	if unrelated > count/20 {
		t.Errorf("the set matches %d of %d unrelated SKUs, want at most 5%%", unrelated, count)
	}
}
