package suggest

import (
	"strings"
	"testing"
)

func TestClosest(t *testing.T) {
	names := []string{"availability", "certs", "get", "ops", "ops-url", "set", "show", "version"}
	for typed, want := range map[string]string{
		"cert":        "certs",
		"shwo":        "show",
		"SHOW":        "show",
		"avail":       "availability",
		"avalabilty":  "availability",
		"bet":         "get set",
		"ops":         "ops",
		"serve":       "",
		"reservation": "",
		"port":        "",
		"ge":          "",
		"":            "",
	} {
		if got := strings.Join(Closest(typed, names), " "); got != want {
			t.Errorf("Closest(%q) = %q, want %q", typed, got, want)
		}
	}
}
