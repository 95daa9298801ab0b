package allocator

import "testing"

func TestMatchAllWords(t *testing.T) {
	for _, test := range []struct {
		text, query string
		want        bool
	}{
		{"Ann.Müller@example.com", "mueller ANN", true},
		{"MUELLER", "Müller", true},
		{"Straße 5", "strasse5", true},
		{"José–Ñu", "jose nu", true},
		{"W-1001", "#w1001", true},
		{"ΟΔΟΣ", "οδ", true},
		{"ma-el", "mal", false},
		{"ann", "ann bob", false},
		{"ann", "-", false},
		{"", "ann", false},
	} {
		m := NewTextMatcher(MatchAllWords, test.query)
		if got := m.Matches(test.text); got != test.want {
			t.Errorf("the query %q matches %q: %v, want %v", test.query, test.text, got, test.want)
		}
	}
}
