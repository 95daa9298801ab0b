package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/template"
)

const clientsDir = "../../router/client"

// inClients are the parts of the clients in other languages that come from the API's description, each from
// the template beside it. The template says what the words of a type are in that language.
var inClients = map[string]words{
	"typescript/stockade.cjs": nil,
	"typescript/stockade.d.cts": {
		"string": "string", "integer": "number", "number": "number", "boolean": "boolean", "null": "null",
		"object": "Record<string, unknown>", "array": "(%s)[]", "array of one": "%s[]", "nothing": "void",
	},
	"python/stockade/api.py": {
		"string": "str", "integer": "int", "number": "float", "boolean": "bool", "null": "None",
		"object": "dict[str, Any]", "array": "list[%s]", "nothing": "None", "literal": "Literal[%s]", "quote": `"`,
	},
	"php/src/Stockade.php": {
		"string": "string", "integer": "int", "number": "float", "boolean": "bool", "null": "null",
		"object": "array<string, mixed>", "array": "list<%s>", "nothing": "null",
	},
}

// TestOpenAPIClients compares the requests and types of the clients with the API's description.
func TestOpenAPIClients(t *testing.T) {
	d := apiDoc{}
	if err := json.Unmarshal([]byte(readText(t, "../../router/httpapi/openapi.json")), &d); err != nil {
		t.Fatal(err)
	}
	for name, w := range inClients {
		path := filepath.Join(clientsDir, name)
		page := template.New(filepath.Base(path) + ".tmpl").Funcs(template.FuncMap{
			"type": func(s *schema) string { return d.typeIn(w, s) }, "camel": camel, "pascal": pascal, "python": pythonName, "php": d.phpType,
			"wrap": wrapIndented, "commentLines": commentLines, "blockComment": blockComment,
			"docstring": docstring, "escapePython": pythonEscaper.Replace, "list": stringList,
			"reserved": func(fields []field) bool { // some are words of Python, which can't be fields of a class
				return slices.ContainsFunc(fields, func(f field) bool { return pythonName(f.Name) != f.Name })
			},
		})
		var text bytes.Buffer
		if _, err := page.ParseFiles(path + ".tmpl"); err != nil {
			t.Fatal(err)
		}
		if err := page.Execute(&text, &d); err != nil {
			t.Fatal(err)
		}
		if *update {
			if err := os.WriteFile(path, text.Bytes(), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if readText(t, path) != text.String() {
			t.Errorf("%s is not what the API's description says: run go test ./cmd/stockade -run %s -update", path, t.Name())
		}
	}
}

// apiDoc is the API's description, as far as clients need it.
type apiDoc struct {
	Paths      ordered[ordered[json.RawMessage]]
	Components struct {
		Schemas    ordered[*schema]
		Parameters map[string]*parameter
	}
}

type schema struct {
	Ref         string `json:"$ref"`
	Description string
	Type        any // a word or several
	Enum        []any
	Const       any
	Properties  ordered[*schema]
	Required    []string
	Items       *schema
	AnyOf       []*schema
}

type parameter struct {
	Ref, In, Name, Description string
	Required                   bool
	Schema                     *schema
}

// request is a request, with all that it may be given in one list.
type request struct {
	ID, Method, Path string
	Doc              string // the summary and description, in CommonMark
	Fields           []field
	Keyed            bool    // it has an Idempotency-Key
	Stream           bool    // its answer is a document a line
	Answer           *schema // nil: none

	// ResponseFields are the fields by which a client recognizes the response as one from Stockade.
	ResponseFields []string
}

// maxResponseFields limits request.ResponseFields. Older nodes can lack the required fields that follow.
const maxResponseFields = 2

// requiredFields returns the fields that every variant of an object has.
func (d *apiDoc) requiredFields(s *schema) []string {
	object := d.at(s)
	if len(object.AnyOf) == 0 {
		return slices.Clone(object.Required)
	}
	common := d.requiredFields(object.AnyOf[0])
	for _, variant := range object.AnyOf[1:] {
		required := d.requiredFields(variant)
		common = slices.DeleteFunc(common, func(name string) bool { return !slices.Contains(required, name) })
	}
	return common
}

// stringList formats names as a list literal that is valid in JavaScript, Python and PHP.
func stringList(quote string, names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = quote + name + quote
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// Subject is what a request is about, which may be given first and without its name: the first field of its path.
func (r request) Subject() *field {
	if !strings.Contains(r.Path, "{") {
		return nil
	}
	return &r.Fields[0]
}

// Rest are the fields but for the subject.
func (r request) Rest() []field {
	if r.Subject() == nil {
		return r.Fields
	}
	return r.Fields[1:]
}

// NeedsMore reports whether a field is required beside the subject.
func (r request) NeedsMore() bool { return len(r.Rest()) > 0 && r.Rest()[0].Required }

// Bare reports whether a request can do without any field.
func (r request) Bare() bool { return r.Method == http.MethodGet && !r.Fields[0].Required }

type field struct {
	Name, Doc string
	Required  bool
	Schema    *schema
	Patch     bool // it is part of a merge patch, where null has a meaning
}

// forOthers are requests that these clients don't have: for whole files, for clients that choose their nodes, and
// for those who look for faults. Nor do they have batches: calls at the same time do as well, and each is retried alone.
var forOthers = []string{"import_skus", "nodes", "audit"}

// Operations are the requests of shops.
func (d *apiDoc) Operations() (all []request, err error) {
	for path, methods := range d.Paths.all {
		if !strings.HasPrefix(path, "/v1/") || strings.HasPrefix(path, "/v1/cluster") || strings.HasSuffix(path, "/batch") {
			continue
		}
		for method, text := range methods.all {
			if method == "servers" {
				continue
			}
			op, err := d.request(strings.ToUpper(method), path, text)
			if err != nil {
				return nil, fmt.Errorf("%s %s: %w", method, path, err)
			}
			if !slices.Contains(forOthers, op.ID) {
				all = append(all, op)
			}
		}
	}
	return all, nil
}

func (d *apiDoc) request(method, path string, text []byte) (op request, err error) {
	type content struct {
		Content map[string]struct{ Schema *schema }
	}
	var said struct {
		OperationID, Summary, Description string
		Added                             []string `json:"x-added"` // since the first release: they come last, so that others keep their places
		Parameters                        []map[string]any
		RequestBody                       content
		Responses                         map[string]content
	}
	if err := json.Unmarshal(text, &said); err != nil {
		return op, err
	}
	op = request{ID: said.OperationID, Method: method, Path: path, Doc: said.Summary + ".\n\n" + said.Description}
	for _, p := range said.Parameters {
		f, err := d.parameter(p)
		if err != nil {
			return op, err
		}
		if f.Name != "" {
			op.Fields = append(op.Fields, f)
		}
		op.Keyed = op.Keyed || f.Name == "key" && method != "GET"
	}
	if body := said.RequestBody.Content["application/json"].Schema; body != nil {
		for _, f := range d.at(body).Fields() {
			f.Patch = method == "PATCH"
			op.Fields = append(op.Fields, f)
		}
	}
	rank := func(f field) int {
		if slices.Contains(said.Added, f.Name) {
			return 3
		}
		return rank(f)
	}
	slices.SortStableFunc(op.Fields, func(a, b field) int { return rank(a) - rank(b) })
	for status, answer := range said.Responses {
		if status[0] != '2' {
			continue
		}
		for kind, c := range answer.Content {
			if _, whole := answer.Content["application/json"]; kind == "application/json" || !whole && strings.HasPrefix(kind, "application/") {
				op.Answer, op.Stream = c.Schema, kind == "application/x-ndjson"
			}
		}
	}
	if op.Answer != nil {
		required := d.requiredFields(op.Answer)
		op.ResponseFields = required[:min(len(required), maxResponseFields)]
	}
	if op.Stream {
		op.Doc = "Yields the same events as `watch`, and also checkpoints.\n\n" +
			"A checkpoint has only a `cursor`. The stream starts with one, and has one about every 15 seconds while it is idle."
	}
	return op, nil
}

// rank puts what is required first, and the key last.
func rank(f field) int {
	switch {
	case f.Required:
		return 0
	case f.Name == "key":
		return 2
	}
	return 1
}

// headerFields are the headers that a caller gives, under the names that they have there. The client sets others itself.
var headerFields = map[string]string{"Idempotency-Key": "key", "If-Match": "if_match", "If-None-Match": "if_none_match"}

func (d *apiDoc) parameter(said map[string]any) (f field, err error) {
	p := new(parameter)
	if ref, ok := said["$ref"].(string); ok {
		p = d.Components.Parameters[ref[strings.LastIndex(ref, "/")+1:]]
	} else {
		text, err := json.Marshal(said)
		if err != nil {
			return f, err
		}
		if err := json.Unmarshal(text, p); err != nil {
			return f, err
		}
	}
	f = field{Name: p.Name, Doc: p.Description, Required: p.Required, Schema: p.Schema}
	if p.In == "header" {
		f.Name = headerFields[p.Name]
	}
	if f.Name == "key" && p.In == "header" {
		f.Required, f.Doc = false, "The idempotency key. Repeat a call with the same key to retry it safely. "+
			"If you omit the key, the client generates one for its own retries."
	}
	return f, nil
}

// commentWidth is the column at which generated comments wrap.
const commentWidth = 120

// wrapMarkdown wraps CommonMark in which each paragraph and list item is one line. Every output line starts with
// prefix. Continuation lines are indented by hanging more spaces, or are aligned with the text of their list item.
// Tables and code blocks are not wrapped.
func wrapMarkdown(prefix string, hanging int, text string) string {
	var lines []string
	inCode := false
	for source := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
		fence := strings.HasPrefix(source, "```")
		inCode = inCode != fence
		words := strings.Fields(source)
		if len(words) == 0 || inCode || fence || words[0] == "|" {
			lines = append(lines, strings.TrimRight(prefix+source, " "))
			continue
		}
		indent := len(source) - len(strings.TrimLeft(source, " "))
		line := prefix + source[:indent] + words[0]
		if words[0] == "-" {
			indent += len("- ")
		}
		for _, word := range words[1:] {
			if len(line)+1+len(word) > commentWidth {
				lines, line = append(lines, line), prefix+strings.Repeat(" ", indent+hanging)+word
			} else {
				line += " " + word
			}
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

// wrapIndented wraps text with the given indentation.
func wrapIndented(indent, hanging int, text string) string {
	return wrapMarkdown(strings.Repeat(" ", indent), hanging, text)
}

// commentLines formats text as the inner lines of a /** */ comment. It escapes "*/", which would end the comment.
func commentLines(indent, hanging int, text string) string {
	return wrapMarkdown(strings.Repeat(" ", indent)+" * ", hanging, strings.ReplaceAll(text, "*/", `*\/`))
}

// blockComment formats text as a /** */ comment, on one line if it fits.
func blockComment(indent int, text string) string {
	margin, lines := strings.Repeat(" ", indent), commentLines(indent, 0, text)
	single := margin + "/** " + strings.TrimPrefix(lines, margin+" * ") + " */"
	if len(single) <= commentWidth && !strings.Contains(single, "\n") {
		return single
	}
	return margin + "/**\n" + lines + "\n" + margin + " */"
}

// pythonEscaper escapes text for a triple-quoted Python string.
var pythonEscaper = strings.NewReplacer(`\`, `\\`, `"""`, `\"\"\"`)

// docstring formats text as a Python docstring, on one line if it fits.
func docstring(indent int, text string) string {
	lines := wrapIndented(indent, 0, `"""`+pythonEscaper.Replace(text))
	if len(lines)+len(`"""`) > commentWidth || strings.Contains(lines, "\n") || strings.HasSuffix(text, `"`) {
		lines += "\n" + strings.Repeat(" ", indent)
	}
	return lines + `"""`
}

// TestOpenAPIClientComments checks that a description cannot break out of its comment, and that lists stay lists.
func TestOpenAPIClientComments(t *testing.T) {
	long := strings.Repeat("x", commentWidth-len(" * - "))
	for _, c := range []struct{ got, want string }{
		{blockComment(2, "Accepts */*."), `  /** Accepts *\/*. */`},
		{blockComment(0, "Cases:\n\n- "+long+" more"), "/**\n * Cases:\n *\n * - " + long + "\n *   more\n */"},
		{docstring(4, `Has \n and """.`), `    """Has \\n and \"\"\"."""`},
		{docstring(0, `Send "1"`), `"""Send "1"` + "\n" + `"""`},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}

// at follows a reference.
func (d *apiDoc) at(s *schema) *schema {
	if s.Ref == "" {
		return s
	}
	return d.at(d.Components.Schemas.of[refName(s)])
}

func refName(s *schema) string { return s.Ref[strings.LastIndex(s.Ref, "/")+1:] }

// Fields are those of an object.
func (s *schema) Fields() (fields []field) {
	for name, of := range s.Properties.all {
		fields = append(fields, field{Name: name, Doc: of.Description, Required: slices.Contains(s.Required, name), Schema: of})
	}
	return fields
}

// named are the types that get a name: objects, and long lists of words.
func (d *apiDoc) named(s *schema) bool {
	of := d.at(s)
	return s.Ref != "" && (len(of.Properties.names) > 0 || len(of.Enum) > 10)
}

// Type is a named type.
type Type struct {
	Name string
	*schema
}

// Types are those that the answers and requests of shops have, by name.
func (d *apiDoc) Types() (all []Type, err error) {
	operations, err := d.Operations()
	seen := make(map[string]bool)
	var visit func(*schema)
	visit = func(s *schema) {
		if s == nil || s.Ref != "" && seen[s.Ref] {
			return
		}
		if d.named(s) {
			all = append(all, Type{refName(s), d.at(s)})
		}
		seen[s.Ref] = true
		of := d.at(s)
		visit(of.Items)
		for _, one := range of.AnyOf {
			visit(one)
		}
		for _, f := range of.Fields() {
			visit(f.Schema)
		}
	}
	visit(&schema{Ref: "/Problem"})
	for _, op := range operations {
		visit(op.Answer)
		for _, f := range op.Fields {
			visit(f.Schema)
		}
	}
	slices.SortFunc(all, func(a, b Type) int { return strings.Compare(a.Name, b.Name) })
	return all, err
}

// words are what types are called in a language.
type words map[string]string

// typeIn writes a type.
func (d *apiDoc) typeIn(w words, s *schema) string {
	if s == nil {
		return w["nothing"]
	}
	if d.named(s) {
		return refName(s)
	}
	of := d.at(s)
	var parts []string
	switch {
	case len(of.AnyOf) > 0:
		for _, one := range of.AnyOf {
			parts = append(parts, d.typeIn(w, one))
		}
	case len(of.Enum) > 0 || of.Const != nil:
		return d.literals(w, of)
	case of.Items != nil:
		item := d.typeIn(w, of.Items)
		if one := w["array of one"]; one != "" && !strings.Contains(item, " ") {
			return fmt.Sprintf(one, item)
		}
		return fmt.Sprintf(w["array"], item)
	default:
		types, several := of.Type.([]any)
		if !several {
			types = []any{of.Type}
		}
		for _, one := range types {
			parts = append(parts, w[one.(string)])
		}
	}
	return strings.Join(parts, " | ")
}

// literals writes the type of a value that is one of a few.
func (d *apiDoc) literals(w words, of *schema) string {
	values := of.Enum
	if of.Const != nil {
		values = []any{of.Const}
	}
	quote := w["quote"]
	if quote == "" {
		quote = "'"
	}
	var parts, others []string
	for _, value := range values {
		if value == nil {
			others = append(others, w["null"])
			continue
		}
		parts = append(parts, quote+value.(string)+quote)
	}
	text := strings.Join(parts, " | ")
	if literal := w["literal"]; literal != "" {
		text = fmt.Sprintf(literal, strings.Join(parts, ", "))
	}
	return strings.Join(append([]string{text}, others...), " | ")
}

func pascal(name string) string {
	var b strings.Builder
	for word := range strings.SplitSeq(name, "_") {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}

// pythonName adds an underscore to words of the language; the client takes it away.
func pythonName(name string) string {
	if slices.Contains([]string{"from", "return", "with"}, name) {
		return name + "_"
	}
	return name
}

// phpType is what PHP itself checks of a type.
func (d *apiDoc) phpType(s *schema) string {
	switch of := d.at(s); {
	case of.Items != nil || of.Type == "object":
		return "array"
	case of.Type == "integer":
		return "int"
	case of.Type == "boolean":
		return "bool"
	}
	return "string"
}

func camel(name string) string { return strings.ToLower(name[:1]) + pascal(name)[1:] }

// ordered is a JSON object whose names stay in their order.
type ordered[T any] struct {
	names []string
	of    map[string]T
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *ordered[T]) UnmarshalJSON(text []byte) error {
	if err := json.Unmarshal(text, &o.of); err != nil {
		return err
	}
	tokens := json.NewDecoder(bytes.NewReader(text))
	_, err := tokens.Token() // the brace
	for err == nil && tokens.More() {
		var name json.Token
		if name, err = tokens.Token(); err == nil {
			o.names = append(o.names, name.(string))
			err = tokens.Decode(new(json.RawMessage))
		}
	}
	return err
}

func (o *ordered[T]) all(yield func(string, T) bool) {
	for _, name := range o.names {
		if !yield(name, o.of[name]) {
			return
		}
	}
}
