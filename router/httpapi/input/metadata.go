package input

import (
	"bytes"
	"encoding/json"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"
)

// metadata reads an object of the client's own, and gives it in canonical form (RFC 8785).
// Numbers stay as they are written: a large id must not lose digits.
func (d *Document) metadata(l *limit, present []byte) []byte {
	object := bytes.Clone(d.value(jsontext.KindBeginObject, "an object"))
	if object == nil {
		return nil
	}
	if d.Patch {
		object = mergePatch(present, object)
	}
	canonical := jsontext.Value(object)
	_ = canonical.Canonicalize(jsontext.CanonicalizeRawInts(false), jsontext.CanonicalizeRawFloats(false)) // it is valid
	if n := int64(len(canonical)); n > l.max {
		d.wrong("", "must be at most "+strconv.FormatInt(l.max, 10)+" bytes as canonical JSON, but is "+strconv.FormatInt(n, 10))
	}
	return canonical
}

// mergePatch applies a merge patch (RFC 7396) to an object; nil: there is none yet. Both are
// valid JSON.
func mergePatch(present, patch []byte) []byte {
	parse := func(object []byte) (tree map[string]any) {
		d := json.NewDecoder(bytes.NewReader(object))
		d.UseNumber()
		_ = d.Decode(&tree) // nothing when there is none
		return tree
	}
	merged, _ := json.Marshal(merge(parse(present), parse(patch))) // what was read can be written
	return merged
}

// merge is the algorithm of RFC 7396, section 2, for a patch that is an object.
func merge(target, patch map[string]any) map[string]any {
	if target == nil {
		target = make(map[string]any, len(patch))
	}
	for name, change := range patch {
		if object, ok := change.(map[string]any); ok {
			inner, _ := target[name].(map[string]any)
			target[name] = merge(inner, object)
		} else if change != nil {
			target[name] = change
		} else {
			delete(target, name)
		}
	}
	return target
}
