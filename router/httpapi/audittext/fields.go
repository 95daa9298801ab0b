package audittext

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// Fields holds the old values, the new values or the details of an entry by name. Each value is ready to print.
type Fields map[string]string

// ParseFields returns the fields of a JSON object as JSON texts. The result is empty if there is no object.
func ParseFields(object json.RawMessage) Fields {
	var values map[string]json.RawMessage
	_ = json.Unmarshal(object, &values) // Many entries have no object.
	fields := make(Fields, len(values))
	for name, value := range values {
		_ = value.Format() // This turns escapes such as \u0026 back into characters. An error leaves the text unchanged.
		fields[name] = string(value)
	}
	return fields
}

// String lists the fields in the order of their names, as in "on_hand 5, paused true".
func (f Fields) String() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		all = append(all, name+" "+f[name])
	}
	return strings.Join(all, ", ")
}
