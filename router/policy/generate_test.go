package policy

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"stockade/router/api"
)

var update = flag.Bool("update", false, "rewrite the files that are generated from the table of fields")

const consoleModuleHeader = `// Code generated from router/policy/fields.go by "go test ./router/policy -update". DO NOT EDIT.

/**
 * @typedef {object} PolicyField
 * @property {string} name is the JSON name.
 * @property {'units' | 'limit' | 'seconds' | 'time' | 'boolean' | 'choice' | 'group'} kind
 * @property {'' | 'not-bundles' | 'own-stock'} scope says which SKUs can have the field. It is empty for all SKUs.
 * @property {string} label
 * @property {string} inputLabel is the label of the input, which names the unit.
 * @property {string} hint
 * @property {Record<string, string>} [choices] maps each value to its label.
 */

/** @type {PolicyField[]} */
export const POLICY_FIELDS = [
`

const consoleModuleFooter = `];

/** @type {Record<string, string>} POLICY_LABELS maps the JSON name of each field to the label of its input. */
export const POLICY_LABELS = Object.fromEntries(POLICY_FIELDS.map((f) => [f.name, f.inputLabel]));
`

// consoleModule returns the JavaScript module from which the console builds its forms and displays.
func consoleModule() string {
	var b strings.Builder
	b.WriteString(consoleModuleHeader)
	for _, f := range Fields {
		fmt.Fprintf(&b, "  {\n    name: %q,\n    kind: %q,\n    scope: %q,\n", f.Name, f.Kind, f.Scope)
		fmt.Fprintf(&b, "    label: %q,\n    inputLabel: %q,\n    hint: %q,\n", f.Label, f.InputLabel(), f.Hint)
		if f.Choices != nil {
			var choices []string
			for _, option := range f.Choices {
				choices = append(choices, fmt.Sprintf("%q: %q", option.Value, option.Label))
			}
			fmt.Fprintf(&b, "    choices: {%s},\n", strings.Join(choices, ", "))
		}
		b.WriteString("  },\n")
	}
	b.WriteString(consoleModuleFooter)
	return b.String()
}

const restrictedFieldsHeader = `// Code generated from router/policy/fields.go by "go test ./router/policy -update". DO NOT EDIT.

package api

// restrictedField is a policy field that a bundle cannot have.
type restrictedField struct {
	pointer    string
	needsStock bool // An untracked SKU cannot have the field either.
	isSet      bool // The request gives the field a value other than its default.
}

func (r *PatchSKURequest) restrictedFields() []restrictedField {
	return []restrictedField{
`

// restrictedFieldsFile returns the Go file with which package api validates the scopes. That package is a part of the
// Go client, so it cannot import the table.
func restrictedFieldsFile() string {
	var b strings.Builder
	b.WriteString(restrictedFieldsHeader)
	for _, f := range Fields {
		if f.Scope == "" {
			continue
		}
		field := reflect.TypeFor[api.PatchSKURequest]().FieldByIndex(f.requestIndex)
		isSet := "r." + field.Name
		if f.Kind != Boolean {
			isSet += fmt.Sprintf(" != %#v", reflect.Zero(field.Type).Interface())
		}
		if f.Default != nil {
			isSet += fmt.Sprintf(" && r.%s != %#v", field.Name, f.Default)
		}
		fmt.Fprintf(&b, "\t\t{pointer: %q, needsStock: %t, isSet: %s},\n", "/"+f.Name, f.Scope == OwnStock, isSet)
	}
	b.WriteString("\t}\n}\n")
	return b.String()
}

func TestGeneratedFilesAreCurrent(t *testing.T) {
	for path, want := range map[string]string{
		"../console/assets/policy-fields.js": consoleModule(),
		"../api/restricted_fields.go":        restrictedFieldsFile(),
	} {
		if *update {
			if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		got, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if string(got) != want {
			t.Errorf(`%s differs from the table of fields: run "go test ./router/policy -update"`, path)
		}
	}
}
