package outcome

import "testing"

func TestEveryReasonHasNameAndPhrase(t *testing.T) {
	seen := make(map[string]bool)
	for r := range Reason(ReasonCount) {
		if r.String() == "" || r.Explanation() == "" || seen[r.String()] {
			t.Errorf("reason %d has name %q and phrase %q, want a unique name and a phrase", r, r.String(), r.Explanation())
		}
		seen[r.String()] = true
	}
	if Reason(ReasonCount).String() != "invalid" || Outcome(0).String() != "invalid" || Unknown.String() != "unknown" {
		t.Error("String returned a wrong name, want invalid for undefined values and unknown for Unknown")
	}
}
