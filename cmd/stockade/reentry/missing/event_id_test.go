package missing

import "testing"

func TestParseEventID(t *testing.T) {
	for text, want := range map[string]string{
		"0000abcd-1-2-3":             "0000abcd-1-2-3",
		"present-0000abcd-1-2-3":     "present-0000abcd-1-2-3",
		"present-0000abcd-1-2-3-r-4": "present-0000abcd-1-2-3", // A receipt in a snapshot has a suffix.
	} {
		if id, ok := parseEventID(text); !ok || id.String() != want {
			t.Errorf("parseEventID(%q) returned %s and %t, want %s", text, id, ok, want)
		}
	}
	for _, text := range []string{
		"0000abcd-1-2", "present-0000abcd-1-2", "0000abcd-1-2-3-4", "abcd-1-2-3",
		"0000abcx-1-2-3", "0000abcd-x-2-3", "0000abcd-1-x-3", "0000abcd-1-2-x",
	} {
		if id, ok := parseEventID(text); ok {
			t.Errorf("parseEventID(%q) returned %s, want no ID", text, id)
		}
	}
}
