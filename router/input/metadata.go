package input

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"

	"stockade/router/api"
)

// readMetadata decodes a free-form JSON object, and returns it in canonical form (RFC 8785). In a merge patch, the
// object is merged into current. Numbers are kept as written, so that a large ID loses no digits.
func (d *Decoder) readMetadata(l *constraint, current []byte) []byte {
	object := bytes.Clone(d.readValueOfKind(jsontext.KindBeginObject, "an object"))
	if object == nil {
		return nil
	}
	if d.IsMergePatch {
		object = applyMergePatch(current, object)
	}
	canonical := jsontext.Value(object)
	// The syntax was validated.
	_ = canonical.Canonicalize(jsontext.CanonicalizeRawInts(false), jsontext.CanonicalizeRawFloats(false))
	if n := int64(len(canonical)); n > l.max {
		d.addErrors(api.FieldAtf("", "must be at most %d bytes as canonical JSON, but is %d", l.max, n))
	}
	return canonical
}

// applyMergePatch applies a JSON merge patch (RFC 7396) to the object current, which may be nil. Both must be valid
// JSON.
func applyMergePatch(current, patch []byte) []byte {
	if bytes.Equal(current, patch) && !bytes.Contains(patch, []byte("null")) { // Most rows of an export are unedited.
		return patch
	}
	parse := func(object []byte) (tree map[string]any) {
		d := json.NewDecoder(bytes.NewReader(object))
		d.UseNumber()
		_ = d.Decode(&tree) // The tree stays nil if there is no object.
		return tree
	}
	merged, _ := json.Marshal(mergeObjects(parse(current), parse(patch))) // Decoded JSON can always be encoded.
	return merged
}

// mergeObjects implements the algorithm of RFC 7396, section 2, for a patch that is an object.
func mergeObjects(target, patch map[string]any) map[string]any {
	if target == nil {
		target = make(map[string]any, len(patch))
	}
	for name, change := range patch {
		if object, ok := change.(map[string]any); ok {
			inner, _ := target[name].(map[string]any)
			target[name] = mergeObjects(inner, object)
		} else if change != nil {
			target[name] = change
		} else {
			delete(target, name)
		}
	}
	return target
}
