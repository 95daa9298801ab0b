package history

import (
	"strings"
	"testing"
	"time"

	"stockade/router/api"
)

func TestWarningNamesNodesOnlyIfDataMayBeMissing(t *testing.T) {
	for name, c := range map[string]struct {
		gaps        []api.Period
		unreachable []string
		wantWarning bool
	}{
		"one node":           {nil, []string{"n1"}, false},
		"one node and a gap": {[]api.Period{{Until: 1000}}, []string{"n1"}, true},
		"two nodes":          {nil, []string{"n1", "n2"}, true},
	} {
		if got := Warning(c.gaps, c.unreachable, time.UTC); strings.Contains(got, "n1") != c.wantWarning {
			t.Errorf("%s: the warning is %q, want that it names n1 to be %t", name, got, c.wantWarning)
		}
	}
}
