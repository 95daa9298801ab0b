package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"stockade/internal/clientnames"
)

// operation is an API operation, which becomes a method of each client.
type operation struct {
	ID                string
	Method            string
	Path              string
	Class             string  // Class is one of classes.
	Doc               string  // Doc is the summary and the description, in CommonMark.
	Fields            []field // Fields has the parameters and the fields of the request body, in argument order.
	HasIdempotencyKey bool
	Stream            bool    // Stream is true if the response has one JSON document per line.
	Batch             *batch  // Batch is nil unless the operation is a batch. Response then describes one item's value.
	Response          *schema // Response is nil if a successful response has no body.

	// QueryFields names the fields that go into the query of a request with a body. It is empty for GET, which has no body.
	QueryFields []string
	// ResponseFields are the fields by which a client recognizes the response as one from Stockade.
	ResponseFields []string
}

// classes lists the values of x-stockade-class. The class decides how urgent a request is under overload.
var classes = []string{"read", "demand", "action", "internal"}

// maxIdentifyingResponseFields limits operation.ResponseFields. These fields suffice to recognize a
// response, and a later release can add required fields that its predecessor does not send.
const maxIdentifyingResponseFields = 2

// field is an argument of an operation, or a property of an object.
type field struct {
	Name     string
	Doc      string
	Required bool
	Schema   *schema
	InQuery  bool
	Patch    bool // Patch is true if the field is part of a merge patch, where null differs from an omitted field.
}

// Subject returns the first path parameter, which a caller can pass first and without its name. It returns nil if the
// path has no parameters.
func (op operation) Subject() *field {
	if !strings.Contains(op.Path, "{") {
		return nil
	}
	return &op.Fields[0]
}

// OtherFields returns all fields except the subject.
func (op operation) OtherFields() []field {
	if op.Subject() == nil {
		return op.Fields
	}
	return op.Fields[1:]
}

// RequiresOtherFields reports whether any field except the subject is required.
func (op operation) RequiresOtherFields() bool {
	others := op.OtherFields()
	return len(others) > 0 && others[0].Required
}

// AllowsNoArguments reports whether the operation is a read that has no required field.
func (op operation) AllowsNoArguments() bool {
	return op.Method == http.MethodGet && !op.Fields[0].Required
}

// CanWait reports whether a request of the operation can wait for units.
func (op operation) CanWait() bool { return op.ID == "reserve" || op.ID == "reserve_batch" }

// Operations returns the operations that the generated clients offer.
func (api *spec) Operations() ([]operation, error) {
	var operations []operation
	for path, methods := range api.Paths.all {
		for method, text := range methods.all {
			if method == "servers" {
				continue
			}
			var object operationObject
			if err := json.Unmarshal(text, &object); err != nil {
				return nil, fmt.Errorf("%s %s: %w", method, path, err)
			}
			if !clientnames.IsGenerated(path, object.OperationID) {
				continue
			}
			op, err := api.parseOperation(strings.ToUpper(method), path, &object)
			if err != nil {
				return nil, fmt.Errorf("%s %s: %w", method, path, err)
			}
			operations = append(operations, op)
		}
	}
	return operations, nil
}

// operationObject is an operation as the OpenAPI document describes it.
type operationObject struct {
	OperationID string
	Summary     string
	Description string
	Parameters  []*parameter
	RequestBody requestOrResponseBody
	Responses   map[string]requestOrResponseBody // The key is the HTTP status.

	Class string `json:"x-stockade-class"`
	// AddedFields lists the fields that come last, in this order, so that a new field moves no positional argument.
	AddedFields []string `json:"x-added"`
}

// requestOrResponseBody is an OpenAPI request body or response.
type requestOrResponseBody struct {
	Content map[string]struct{ Schema *schema } // The key is the media type.
}

// fullEventsParameter is not an argument, because the clients always ask for events with all of their lines.
const fullEventsParameter = "full"

// parseOperation builds an operation from an OpenAPI operation object.
func (api *spec) parseOperation(method, path string, object *operationObject) (operation, error) {
	if !slices.Contains(classes, object.Class) {
		return operation{}, fmt.Errorf("x-stockade-class is %q, but must be one of %q", object.Class, classes)
	}
	op := operation{
		ID:     object.OperationID,
		Method: method,
		Path:   path,
		Class:  object.Class,
		Doc:    object.Summary + ".\n\n" + object.Description,
	}
	for _, p := range object.Parameters {
		f := api.parameterField(p)
		if f.Name != "" && f.Name != fullEventsParameter {
			op.Fields = append(op.Fields, f)
		}
		if f.InQuery && method != http.MethodGet {
			op.QueryFields = append(op.QueryFields, f.Name)
		}
		if f.Name == "key" && method != http.MethodGet {
			op.HasIdempotencyKey = true
		}
	}
	if body := object.RequestBody.Content["application/json"].Schema; body != nil {
		for _, f := range api.resolve(body).Fields() {
			f.Patch = method == http.MethodPatch
			op.Fields = append(op.Fields, f)
		}
	}
	slices.SortStableFunc(op.Fields, func(a, b field) int { return object.argumentRank(a) - object.argumentRank(b) })

	op.Response, op.Stream = object.successSchema()
	if strings.HasSuffix(path, "/batch") {
		if err := api.adaptToBatch(&op); err != nil {
			return operation{}, err
		}
	}
	if op.Response != nil {
		required := api.resolve(op.Response).Required
		op.ResponseFields = required[:min(len(required), maxIdentifyingResponseFields)]
	}
	if op.Stream {
		op.Doc = "Yields the same events as `watch`, and also checkpoints.\n\n" +
			"A checkpoint has only a `cursor`. The stream starts with one, and has one about every 15 seconds while it is idle."
	}
	return op, nil
}

// argumentRank orders the arguments of a method: required fields, optional fields, and then the idempotency key. Added
// fields come last in their listed order, so that the arguments of existing calls keep their positions.
func (o *operationObject) argumentRank(f field) int {
	switch {
	case slices.Contains(o.AddedFields, f.Name):
		return 3 + slices.Index(o.AddedFields, f.Name)
	case f.Required:
		return 0
	case f.Name == "key":
		return 2
	}
	return 1
}

// successSchema returns the schema of a successful response, and whether that response is a stream. It prefers plain
// JSON to other media types. The schema is nil if the response has no body.
func (o *operationObject) successSchema() (s *schema, stream bool) {
	for status, response := range o.Responses {
		if status[0] != '2' {
			continue
		}
		_, hasJSON := response.Content["application/json"]
		for mediaType, content := range response.Content {
			if mediaType == "application/json" || !hasJSON && strings.HasPrefix(mediaType, "application/") {
				s = content.Schema
				stream = mediaType == "application/x-ndjson"
			}
		}
	}
	return s, stream
}

// argumentNamesByHeader maps the headers that a caller can set to their argument names. The client sets other headers
// itself.
var argumentNamesByHeader = map[string]string{"Idempotency-Key": "key", "If-Match": "if_match", "If-None-Match": "if_none_match"}

// parameterField converts a parameter to an argument. The name is empty for a header that callers cannot set.
func (api *spec) parameterField(p *parameter) field {
	if p.Ref != "" {
		p = api.Components.Parameters[componentName(p.Ref)]
	}
	f := field{Name: p.Name, Doc: p.Description, Required: p.Required, Schema: p.Schema, InQuery: p.In == "query"}
	if p.In != "header" {
		return f
	}
	f.Name = argumentNamesByHeader[p.Name]
	if f.Name == "key" {
		f.Required = false
		f.Doc = "The idempotency key. Repeat a call with the same key to retry it safely. " +
			"If you omit the key, the client generates one for its own retries."
	}
	return f
}
