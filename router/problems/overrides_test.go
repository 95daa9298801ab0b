package problems

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"stockade/router/api"
)

// TestConsoleHasEveryOverrideLabel checks that each objection has a label, and that the console's copy is current.
func TestConsoleHasEveryOverrideLabel(t *testing.T) {
	const path = "../console/assets/override-labels.js"
	var want strings.Builder
	want.WriteString("// @ts-check\n")
	want.WriteString(`// Code generated from router/problems/overrides.go by "go test ./router/problems -update". DO NOT EDIT.`)
	want.WriteString("\n\nexport const OVERRIDE_LABELS = new Map([\n")
	for _, code := range api.ObjectionCodes() {
		if overrideLabels[code] == "" {
			t.Errorf("overrideLabels lacks the objection %s", code)
		}
		fmt.Fprintf(&want, "  ['%s', '%s'],\n", code, strings.ReplaceAll(overrideLabels[code], "'", "’"))
	}
	want.WriteString("]);\n")
	if *update {
		if err := os.WriteFile(path, []byte(want.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want.String() {
		t.Errorf(`%s is out of date (error: %v): run "go test ./router/problems -update"`, path, err)
	}
}
