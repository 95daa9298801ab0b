package suite

import "testing"

func TestChoose(t *testing.T) {
	for _, c := range []struct {
		name, runPattern string
		want             Suite
	}{
		{"", "", Quick},
		{"", "TestChaos", Full},
		{"quick", "TestChaos", Quick},
		{"slow", "", Slow},
		{"full", "", Full},
	} {
		if got, err := choose(c.name, c.runPattern); got != c.want || err != nil {
			t.Errorf("choose(%q, %q) = %v, %v, want %v", c.name, c.runPattern, got, err, c.want)
		}
	}
	if _, err := choose("ful", ""); err == nil {
		t.Error("an unknown name was accepted")
	}
}
