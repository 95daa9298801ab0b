// Package alertrules reads the Prometheus rules in deploy/prometheus for tests.
package alertrules

import (
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"

	"stockade/internal/testutil/testfile"
)

// Dir is the directory of the Prometheus files. The path is valid for tests two levels below the repository's root,
// such as those in tests/cli and tests/e2e.
const Dir = "../../deploy/prometheus"

// Rule is an alerting rule, which has Alert set, or a recording rule, which has Record set.
type Rule struct{ Alert, Record, Expr string }

// Load returns all recording and alerting rules in [Dir].
func Load(t *testing.T) []Rule {
	t.Helper()
	var rules []Rule
	for _, name := range []string{"rules.yml", "alerts.yml"} {
		var file struct{ Groups []struct{ Rules []Rule } }
		if err := yaml.Unmarshal([]byte(testfile.Read(t, filepath.Join(Dir, name))), &file); err != nil {
			t.Fatal(err)
		}
		for _, group := range file.Groups {
			rules = append(rules, group.Rules...)
		}
	}
	return rules
}
