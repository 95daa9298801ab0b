package router

import (
	"bytes"
	"encoding/json"
	"reflect"

	"stockade/router/api"
)

// FillDefaults makes a policy what it is once it is stored, so that it can be compared with one that is.
func FillDefaults(want *api.PatchSKURequest) {
	want.PolicyRequest = api.PolicyRequest(Policy(new(policyOf(want))))
}

// Difference is the merge patch that makes one policy of another; "": they are the same.
func Difference(from, to *api.PatchSKURequest) api.MergePatch {
	if reflect.DeepEqual(from, to) {
		return ""
	}
	var before, after map[string]json.RawMessage
	for policy, into := range map[*api.PatchSKURequest]*map[string]json.RawMessage{from: &before, to: &after} {
		text, _ := json.Marshal(policy) // it can be written, and read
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
