package warnings

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"stockade/router"
	"stockade/router/api"
)

// RemovedRules returns the warning for a PUT that has reset fields of the previous policy by omitting them. request has
// the fields of its body. A field that the request sets, even to its default, was meant to change.
func RemovedRules(previous api.PatchSKURequest, request map[string]json.RawMessage) string {
	previous.Tracked = nil // A PUT keeps this field.
	fields := policyFields(&previous)
	var removed []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		switch {
		case request[name] != nil || isDefault(fields, name):
		case name == "metadata": // The value can be long.
			removed = append(removed, name)
		default:
			removed = append(removed, fmt.Sprintf("%s (was %s)", name, fields[name]))
		}
	}
	if len(removed) == 0 {
		return ""
	}
	return "PUT replaces the whole policy, so this request has removed " + strings.Join(removed, ", ") + ". " +
		"To restore them, or to change individual fields, use PATCH. To replace a policy without this warning, send If-Match."
}

// isDefault reports whether a policy would be the same without one of its fields. A default can depend on other fields.
func isDefault(fields map[string]json.RawMessage, name string) bool {
	others := maps.Clone(fields)
	delete(others, name)
	var policy api.PatchSKURequest
	text, _ := json.Marshal(others) // A policy can always be encoded and decoded.
	_ = json.Unmarshal(text, &policy)
	router.FillPolicyDefaults(&policy)
	return string(policyFields(&policy)[name]) == string(fields[name])
}

// policyFields returns the fields of a policy that are not zero.
func policyFields(policy *api.PatchSKURequest) (fields map[string]json.RawMessage) {
	text, _ := json.Marshal(policy) // A policy can always be encoded and decoded.
	_ = json.Unmarshal(text, &fields)
	return fields
}
