package stockfile

import (
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"slices"
	"strings"

	"stockade/router/api"
	"stockade/router/policy"
)

// The last cell of an exported row has the row's SKU and policy as JSON. A cell that differs from that copy was edited, and a
// SKU that differs from it has changed since the export. An import can therefore merge the two, field by field.

// ExportedPolicyField is the heading and the field of that cell.
const ExportedPolicyField = "exported_policy"

const (
	metadataPrefix = "metadata."
	nameKey        = metadataPrefix + "name"
)

// exportedField is a member of the cell exported_policy, besides the SKU and the metadata.
type exportedField struct {
	name         string
	defaultValue any // The cell omits this value. It has the type of Row.Policy, and is nil if its own cell would be empty.
}

var exportedFields = func() []exportedField {
	fields := []exportedField{{"tracked", true}, {"components", nil}}
	var defaults api.PatchSKURequest
	policy.FillDefaults(&defaults)
	for _, f := range policy.Fields {
		fields = append(fields, exportedField{f.Name, cellValue(&f, &defaults)})
	}
	return fields
}()

// cellValue returns a field of a policy as Row.Policy would have it, or nil if its cell would be empty.
func cellValue(f *policy.Field, settings *api.PatchSKURequest) any {
	value := f.In(settings)
	switch {
	case f.Kind.IsNumber(), f.Kind == policy.Boolean:
		return value.Interface()
	case value.IsZero():
		return nil
	}
	return fmt.Sprint(value.Interface())
}

// FormatExportedPolicy returns the cell exported_policy of a SKU.
func FormatExportedPolicy(sku string, settings *api.PatchSKURequest) string {
	r := Row{SKU: sku, Policy: make(map[string]any, len(exportedFields)), metadata: string(settings.Metadata)}
	for i := range policy.Fields {
		r.Policy[policy.Fields[i].Name] = cellValue(&policy.Fields[i], settings)
	}
	r.Policy["tracked"] = api.IsTracked(settings.Tracked)
	if len(settings.Components) > 0 {
		components, _ := json.Marshal(settings.Components) // They are only names and numbers.
		r.Policy["components"] = jsontext.Value(canonicalJSON(string(components)))
	}
	return string(r.appendAsExportedPolicy(nil))
}

// appendAsExportedPolicy appends the cell exported_policy that would match the row's other cells.
func (r *Row) appendAsExportedPolicy(b []byte) []byte {
	b, _ = jsontext.AppendQuote(append(b, `{"sku":`...), r.SKU) // Invalid UTF-8 is replaced.
	for _, f := range exportedFields {
		if value := r.Policy[f.name]; value != nil && value != f.defaultValue {
			b = appendPolicyMember(b, f.name, value)
		}
	}
	if r.metadata != "" {
		b = append(append(b, `,"metadata":`...), r.metadata...)
	}
	return append(b, '}')
}

// flatPolicy has the canonical JSON of each field that does not have its default. Each member of the metadata is a field of its
// own, whose key starts with metadataPrefix.
type flatPolicy map[string]string

// flattenPolicy parses a valid cell exported_policy.
func flattenPolicy(cell string) flatPolicy {
	flat := make(flatPolicy)
	for name, value := range jsonChildren(cell) {
		if name != "metadata" || value[0] != '{' {
			flat[name] = value
			continue
		}
		for member, value := range jsonChildren(value) {
			flat[metadataPrefix+member] = value
		}
	}
	return flat
}

// metadata returns the metadata as canonical JSON, or "" if it has no members.
func (p flatPolicy) metadata() string {
	var members []string
	for key, value := range p {
		if member, found := strings.CutPrefix(key, metadataPrefix); found {
			members = append(members, quoteJSON(member)+":"+value)
		}
	}
	if members == nil || p["metadata"] != "" {
		return p["metadata"] // The API rejects such a value, which is not an object.
	}
	return canonicalJSON("{" + strings.Join(members, ",") + "}")
}

// cell is the inverse of flattenPolicy.
func (p flatPolicy) cell() string {
	var cell strings.Builder
	cell.WriteString(`{"sku":` + p["sku"])
	for _, f := range exportedFields {
		if value := p[f.name]; value != "" {
			cell.WriteString(`,"` + f.name + `":` + value)
		}
	}
	if metadata := p.metadata(); metadata != "" {
		cell.WriteString(`,"metadata":` + metadata)
	}
	return cell.String() + "}"
}

// ExportedPolicy describes how a row differs from its cell exported_policy.
type ExportedPolicy struct {
	SKU           string   // The SKU that the row had in the export.
	EmptiedFields []string // The fields whose cells someone has emptied.

	edits []edit
	cell  string // Once the edits are known, it has only the fields for which the file has a column.
}

// edit is the change of one key of a flatPolicy. An empty value is the default.
type edit struct{ key, exported, edited string }

// findEdits compares a row with its cell exported_policy, and stores its name in its metadata. scratch is a buffer, which it returns.
func (t *table) findEdits(r *Row, scratch []byte) []byte {
	e := r.Exported
	scratch = r.appendAsExportedPolicy(scratch[:0])
	if string(scratch) == e.cell && isSameName(r.Name, api.NameIn([]byte(r.metadata))) { // Most rows need no decoding.
		e.SKU = r.SKU
		return scratch
	}
	exported := flattenPolicy(canonicalJSON(e.cell))
	if e.SKU = unquoteJSON(exported["sku"]); e.SKU == "" {
		t.addError(r, t.problemError(t.columnFor(ExportedPolicyField), e.cell, &cellProblem{
			text: "which an export did not write. Restore the cell, or ignore the column to apply all filled cells",
			hint: r.IgnoreExportedPolicyHint(),
		}))
		return scratch
	}
	maps.DeleteFunc(exported, func(key, _ string) bool { return !t.hasColumnForKey(key) })
	e.cell = exported.cell()
	edited := flattenPolicy(string(scratch))
	if t.columnFor("name") != nil {
		r.applyNameCell(exported, edited)
	}
	r.metadata = edited.metadata()

	keys := slices.AppendSeq(slices.Collect(maps.Keys(exported)), maps.Keys(edited))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		if key == "sku" || exported[key] == edited[key] {
			continue
		}
		e.edits = append(e.edits, edit{key, exported[key], edited[key]})
		field, _, _ := strings.Cut(key, ".")
		isFilled := r.Policy[field] != nil || field == "metadata" && r.metadata != ""
		if !isFilled && !slices.Contains(e.EmptiedFields, field) {
			e.EmptiedFields = append(e.EmptiedFields, field)
		}
	}
	_ = t.UseMemory(memoryPerValue * len(e.edits)) // Read reports the error.
	return scratch
}

// hasColumnForKey reports whether the file can edit a key of a flatPolicy.
func (t *table) hasColumnForKey(key string) bool {
	field, _, _ := strings.Cut(key, ".")
	return t.columnFor(field) != nil || key == nameKey && t.columnFor("name") != nil
}

// applyNameCell combines the two cells that have the name. A name that was entered in its own column wins. That column also keeps
// the name if the metadata loses it.
func (r *Row) applyNameCell(exported, edited flatPolicy) {
	name := unquoteJSON(exported[nameKey])
	switch {
	case r.NameError != nil || isSameName(r.Name, name):
		if edited[nameKey] == "" && (name != "" || r.table.columnFor("metadata") == nil) {
			edited[nameKey] = exported[nameKey]
		}
	case r.Name != "":
		edited[nameKey] = quoteJSON(r.Name)
	case edited[nameKey] == exported[nameKey]:
		edited[nameKey] = ""
	}
	if edited[nameKey] == "" {
		delete(edited, nameKey)
	}
}

// isSameName reports whether Row.Name is how an import reads an exported name. A spreadsheet application saves a CSV file without
// the export's text markers, so the name's own apostrophe can look like one.
func isSameName(cell, name string) bool {
	return cell == name || cell == cleanName(trimSpace(name)) || cell == cleanName(trimSpaceAndTextMarker(name))
}

// wasExportedWithApostrophe reports whether a cell starts with an apostrophe that the row's exported_policy shows to be a part of
// its text.
func (t *table) wasExportedWithApostrophe(c *column, row int, cell string) bool {
	return strings.HasPrefix(cell, "'") &&
		strings.Contains(t.columnFor(ExportedPolicyField).cellOrEmpty(row), `"`+c.Field+`":`+quoteJSON(cell))
}

// unquoteJSON returns the text of a JSON string, or "" for any other value.
func unquoteJSON(value string) string {
	text, err := jsontext.AppendUnquote(nil, value)
	if err != nil {
		return ""
	}
	return string(text)
}

// IgnoreExportedPolicyHint returns the hint with which an import applies all filled cells of an export.
func (r *Row) IgnoreExportedPolicyHint() *api.Hint {
	return r.table.columnsHint([]api.ImportOption{{Value: ExportedPolicyField + "="}})
}

// IgnoresExportedPolicy reports whether a value of the parameter columns maps no column to exported_policy.
func IgnoresExportedPolicy(columns string) bool {
	return slices.Contains(ParseColumns(columns), [2]string{ExportedPolicyField, ""})
}

// appendMembers appends the members with which a line of JSON has the same edits.
func (e *ExportedPolicy) appendMembers(b []byte) []byte {
	for _, field := range e.EmptiedFields {
		b = appendMember(b, field, nil)
	}
	return append(b, `,"`+ExportedPolicyField+`":`+quoteJSON(e.cell)...)
}

// Merge contains the edits of a row that its SKU does not have yet.
type Merge struct {
	Fields    []string // The edited fields. The members of the metadata are "name" and, for example, "metadata.color".
	Conflicts []api.FieldConflict
	Patch     []byte // The edits as a JSON merge patch, without those of the metadata.
	// Metadata is the SKU's whole metadata with the edits, which is "" if no member is left. It is nil if there are no such edits.
	Metadata *string
}

// MergeWith compares the edits of a row with the current policy of its SKU. It returns nil if there is nothing to change. The
// row's field Exported must not be nil.
func (r *Row) MergeWith(settings *api.PatchSKURequest) *Merge {
	if r.Exported.edits == nil {
		return nil
	}
	current := flattenPolicy(FormatExportedPolicy(r.SKU, settings))
	var m Merge
	var members []byte
	editsMetadata := false
	for _, e := range r.Exported.edits {
		now := current[e.key]
		if now == e.edited {
			continue
		}
		field := e.key
		if field == nameKey {
			field = "name"
		}
		m.Fields = append(m.Fields, field)
		if now != e.exported {
			m.Conflicts = append(m.Conflicts, api.FieldConflict{
				Field: field, Exported: orDefault(e.key, e.exported), Current: orDefault(e.key, now), Edited: orDefault(e.key, e.edited),
			})
		}
		if !strings.HasPrefix(e.key, "metadata") {
			members = appendPolicyMember(members, e.key, r.Policy[e.key])
			continue
		}
		editsMetadata = true
		current[e.key] = e.edited
		if e.edited == "" {
			delete(current, e.key)
		}
	}
	if m.Fields == nil {
		return nil
	}
	m.Patch = objectOf(members)
	if editsMetadata {
		m.Metadata = new(current.metadata())
	}
	return &m
}

// orDefault returns a value of a flatPolicy, or else the JSON of the key's default, if it has one.
func orDefault(key, value string) string {
	i := slices.IndexFunc(exportedFields, func(f exportedField) bool { return f.name == key })
	if value != "" || i < 0 || exportedFields[i].defaultValue == nil {
		return value
	}
	encoded, _ := json.Marshal(exportedFields[i].defaultValue) // It is a number, a boolean or a text.
	return string(encoded)
}
