package policy

import (
	"bytes"
	"encoding/json"
	"fmt"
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

// Diff returns the JSON merge patch that turns one policy into another. It returns "" if they are equal. The members are
// sorted by name.
func Diff(from, to *api.PatchSKURequest) api.MergePatch {
	before, after := reflect.ValueOf(from).Elem(), reflect.ValueOf(to).Elem()
	var patch []byte
	for _, member := range requestMembers {
		was, is := before.FieldByIndex(member.index), after.FieldByIndex(member.index)
		if isSame(was, is) {
			continue
		}
		if value := encodeMember(is); !bytes.Equal(value, encodeMember(was)) {
			patch = fmt.Appendf(patch, `,"%s":%s`, member.name, value)
		}
	}
	if patch == nil {
		return ""
	}
	return api.MergePatch("{" + string(patch[1:]) + "}")
}

// DiffWithMembers is like Diff, which has the whole new metadata. It has only the members that change, with null for a removed one.
func DiffWithMembers(from, to api.PatchSKURequest) api.MergePatch {
	if !bytes.Equal(from.Metadata, to.Metadata) {
		to.Metadata = diffObjects(from.Metadata, to.Metadata)
		from.Metadata = nil
	}
	return Diff(&from, &to)
}

// diffObjects returns the merge patch between two different JSON values in canonical form. An empty value is an empty object.
func diffObjects(from, to json.RawMessage) json.RawMessage {
	before, after := map[string]json.RawMessage{}, map[string]json.RawMessage{}
	isObject := func(value json.RawMessage, members *map[string]json.RawMessage) bool {
		return len(value) == 0 || value[0] == '{' && json.Unmarshal(value, members) == nil
	}
	if !isObject(from, &before) || !isObject(to, &after) {
		return to
	}
	for name, was := range before {
		switch is, exists := after[name]; {
		case !exists:
			after[name] = json.RawMessage("null")
		case bytes.Equal(was, is):
			delete(after, name)
		default:
			after[name] = diffObjects(was, is)
		}
	}
	patch, _ := json.Marshal(after) // All values are valid JSON.
	return patch
}

// isSame reports whether two values of a member are equal without being encoded. Other values may still have the same JSON.
func isSame(a, b reflect.Value) bool {
	switch {
	case a.Kind() == reflect.Pointer:
		return a.Elem().Equal(b.Elem())
	case a.Kind() != reflect.Slice:
		return a.Equal(b)
	case a.Type() == reflect.TypeFor[json.RawMessage]():
		return bytes.Equal(a.Bytes(), b.Bytes())
	}
	return a.Len() == 0 && b.Len() == 0
}

// encodeMember returns the JSON of a member in a merge patch, which is null if a request would omit the member.
func encodeMember(value reflect.Value) []byte {
	if value.IsZero() || value.Kind() == reflect.Slice && value.Len() == 0 {
		return []byte("null")
	}
	text, _ := json.Marshal(value.Interface()) // A policy can always be encoded.
	return text
}
