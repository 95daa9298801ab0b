package policy

import (
	"bytes"
	"encoding/json"
	"reflect"

	"stockade/router/api"
)

// FillDefaults sets the omitted fields of a policy to their defaults, so that it can be compared with a stored
// policy.
func FillDefaults(want *api.PatchSKURequest) {
	want.PolicyRequest = FromStored(new(ToStored(want))).PolicyRequest
}

// HasDefault reports whether a policy would be the same without the field. A default can depend on other fields.
func (f *Field) HasDefault(r *api.PatchSKURequest) bool {
	without := *r
	f.In(&without).SetZero()
	value := f.In(new(FromStored(new(ToStored(&without)))))
	return value.Equal(f.In(r))
}

// Diff returns the JSON merge patch that turns one policy into another. It returns "" if they are equal.
func Diff(from, to *api.PatchSKURequest) api.MergePatch {
	if reflect.DeepEqual(from, to) {
		return ""
	}
	var before, after map[string]json.RawMessage
	for request, into := range map[*api.PatchSKURequest]*map[string]json.RawMessage{from: &before, to: &after} {
		text, _ := json.Marshal(request) // A policy can always be encoded and decoded.
		_ = json.Unmarshal(text, into)
	}
	for name, was := range before {
		if is, has := after[name]; !has {
			after[name] = json.RawMessage("null")
		} else if bytes.Equal(was, is) {
			delete(after, name)
		}
	}
	if len(after) == 0 {
		return ""
	}
	patch, _ := json.Marshal(after)
	return api.MergePatch(patch)
}
