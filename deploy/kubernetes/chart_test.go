package kubernetes

import (
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// TestValuesSchema validates changes to values.yaml against the chart's schema, with the same library that Helm
// uses.
func TestValuesSchema(t *testing.T) {
	schema, err := jsonschema.NewCompiler().Compile("chart/values.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	for change, valid := range map[string]bool{
		"{}": true,
		"{nodes: 5, routers: 0, memory: 1.5Gi, storage: 100G, global: {a: b}}":                   true,
		"settings: {STOCKADE_IN_USE: 3, STOCKADE_INSECURE: true, GOMEMLIMIT: 3GiB, no_proxy: a}": true,

		"nodez: 5": false, "nodes: 2": false, "memory: 4GB": false, "memory: 4": false, "image: {tag: a}": false,
		"settings: {log-level: debug}": false, "settings: {STOCKADE_JOIN: [a, b]}": false,
	} {
		values := defaultValues(t)
		if err := yaml.Unmarshal([]byte(change), &values); err != nil {
			t.Fatal(err)
		}
		if err := schema.Validate(values); valid != (err == nil) {
			t.Errorf("validating %s returned %v, want valid = %v", change, err, valid)
		}
	}
}

// TestNotesCreateSecrets checks that the chart's notes create every secret that the pods need, with the same
// commands as the comments in stockade.yaml. test.sh runs these commands.
func TestNotesCreateSecrets(t *testing.T) {
	notes, manifests := string(executeTemplate(t, "NOTES.txt", defaultValues(t))), string(renderManifests(t, nil))
	for line := range strings.Lines(notes) {
		if strings.HasPrefix(line, "  ") && !strings.Contains(manifests, "# "+line) {
			t.Errorf("stockade.yaml lacks %s", line)
		}
	}
	for _, after := range strings.Split(manifests, "secretName: ")[1:] {
		if secret, _, _ := strings.Cut(after, ","); !strings.Contains(notes, "create secret generic "+secret+" ") {
			t.Errorf("the notes do not create the secret %s", secret)
		}
	}
}
