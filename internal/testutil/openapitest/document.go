// Package openapitest checks HTTP responses against an OpenAPI document. The tests of the API's handlers and of the
// server use it.
package openapitest

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"stockade/internal/openapiext"
)

// documentURL is the URL under which the document is registered with the schema compiler.
const documentURL = "mem:///openapi.json"

// Document is a parsed OpenAPI document with its schemas ready for use. It is safe for concurrent use.
type Document struct {
	Root map[string]any

	mu      sync.Mutex // It guards schemas, which caches what it compiles.
	schemas *jsonschema.Compiler
}

// Parse reads an OpenAPI document. It makes the schemas strict, so that a response fails the check if it has a field or
// a value that the document does not list. Real clients must tolerate such fields and values.
func Parse(text []byte) (*Document, error) {
	v, err := jsonschema.UnmarshalJSON(bytes.NewReader(openapiext.Strict(text)))
	if err != nil {
		return nil, fmt.Errorf("parse the OpenAPI document: %w", err)
	}
	root, ok := v.(map[string]any)
	if !ok {
		return nil, errors.New("the OpenAPI document is not an object")
	}
	forbidUnlistedProperties(root)
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft2020)
	c.AssertFormat()
	if err := c.AddResource(documentURL, root); err != nil {
		return nil, fmt.Errorf("use the OpenAPI document: %w", err)
	}
	return &Document{Root: root, schemas: c}, nil
}

// forbidUnlistedProperties sets additionalProperties to false in every object schema that lists properties and does
// not specify it.
func forbidUnlistedProperties(v any) {
	switch v := v.(type) {
	case map[string]any:
		_, listed := v["properties"].(map[string]any)
		if _, specified := v["additionalProperties"]; listed && !specified && v["type"] == "object" {
			v["additionalProperties"] = false
		}
		for _, child := range v {
			forbidUnlistedProperties(child)
		}
	case []any:
		for _, child := range v {
			forbidUnlistedProperties(child)
		}
	}
}

// These replacers are shared, because building one costs more than the rest of a lookup.
var (
	tokenEscaper   = strings.NewReplacer("~", "~0", "/", "~1")
	tokenUnescaper = strings.NewReplacer("~1", "/", "~0", "~")
)

// Resolve returns the value at a JSON Pointer, or nil if there is none. If the value is a $ref, Resolve follows it.
// The second result is the pointer of the value that it returns.
func (d *Document) Resolve(pointer string) (any, string) {
	v := any(d.Root)
	for _, token := range strings.Split(pointer, "/")[1:] {
		token = tokenUnescaper.Replace(token)
		m, ok := v.(map[string]any)
		if !ok {
			return nil, pointer
		}
		v = m[token]
	}
	if m, ok := v.(map[string]any); ok && m["$ref"] != nil {
		return d.Resolve(strings.TrimPrefix(m["$ref"].(string), "#"))
	}
	return v, pointer
}

// EscapePointerToken escapes a name for use as one token of a JSON Pointer.
func EscapePointerToken(name string) string {
	return tokenEscaper.Replace(name)
}

// NotFoundResponsePointer is the JSON Pointer of the shared response for all paths that the document does not list.
const NotFoundResponsePointer = "/components/responses/NotFound"

// Response is an HTTP response to be checked.
type Response struct {
	Method string // The method of the request.
	Path   string // The path template in the document, or "" if the path is not listed.
	Status int
	Header http.Header
	Body   []byte
}

// Check returns an error unless the document lists the response's status and media type, the response has all
// required headers, and its body matches the schema.
func (d *Document) Check(a Response) error {
	if a.Path == "" {
		return d.CheckBody(NotFoundResponsePointer, a)
	}
	method := a.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	response, pointer := d.Resolve("/paths/" + EscapePointerToken(a.Path) + "/" + strings.ToLower(method) + "/responses/" + strconv.Itoa(a.Status))
	if response == nil {
		return fmt.Errorf("%s %s: the document does not list status %d", a.Method, a.Path, a.Status)
	}
	err := d.checkHeaders(response.(map[string]any), a)
	if a.Method != http.MethodHead {
		err = errors.Join(err, d.CheckBody(pointer, a))
	}
	return err
}

// checkHeaders returns an error for each required header that the response lacks.
func (d *Document) checkHeaders(response map[string]any, a Response) error {
	var errs []error
	headers, _ := response["headers"].(map[string]any)
	for name := range headers {
		h, _ := d.Resolve("/components/headers/" + name)
		if required, _ := h.(map[string]any)["required"].(bool); required && a.Header.Get(name) == "" {
			errs = append(errs, fmt.Errorf("%s %s: the header %s is missing", a.Method, a.Path, name))
		}
	}
	return errors.Join(errs...)
}

// CheckBody validates a response's body against the schema of its media type. pointer identifies the response
// object in the document.
func (d *Document) CheckBody(pointer string, a Response) error {
	if content, _ := d.Resolve(pointer + "/content"); content == nil {
		if len(a.Body) != 0 {
			return fmt.Errorf("the document lists no body at %s: %s", pointer, a.Body)
		}
		return nil
	}
	media := a.Header.Get("Content-Type")
	listed := d.matchMediaType(pointer, media)
	if listed == "" {
		return fmt.Errorf("the document does not list %s at %s", media, pointer)
	}
	pointer += "/content/" + EscapePointerToken(listed) + "/schema"
	if !strings.HasSuffix(media, "json") {
		return nil
	}
	if !strings.HasSuffix(media, "ndjson") {
		return d.CheckSchema(pointer, a.Body)
	}
	for line := range bytes.Lines(a.Body) {
		if err := d.CheckSchema(pointer, line); err != nil {
			return err
		}
	}
	return nil
}

// matchMediaType returns the most specific media type or range that is listed at pointer and covers media. It
// returns "" if there is none.
func (d *Document) matchMediaType(pointer, media string) string {
	bare, _, _ := strings.Cut(media, ";")
	class, _, _ := strings.Cut(bare, "/")
	for _, listed := range []string{media, bare, class + "/*", "*/*"} {
		if v, _ := d.Resolve(pointer + "/content/" + EscapePointerToken(listed)); v != nil {
			return listed
		}
	}
	return ""
}

// CheckSchema validates a JSON text against the schema at a pointer.
func (d *Document) CheckSchema(pointer string, body []byte) error {
	d.mu.Lock()
	schema, err := d.schemas.Compile(documentURL + "#" + pointer)
	d.mu.Unlock()
	if err != nil {
		return fmt.Errorf("compile the schema: %w", err)
	}
	v, err := jsonschema.UnmarshalJSON(bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("not JSON: %w: %s", err, body)
	}
	if err := schema.Validate(v); err != nil {
		return fmt.Errorf("%s: %w\n%s", pointer, err, body)
	}
	return nil
}
