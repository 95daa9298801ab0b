package main

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"strings"
)

const jsonMediaType = "application/json"

// addExample appends the example request as a curl command, followed by its response.
func addExample(p *page, op operation) {
	p.add("### Example")
	p.add(op.Example.Note)
	p.addCode("sh", curlCommand(op))
	status, res := exampleResponse(op)
	text := "HTTP/1.1 " + statusLine(status)
	media, body := firstExample(res.Content)
	if body == nil && len(res.Content) > 0 {
		media = res.Content[0].name // a binary body
	}
	if media != "" && media != "*/*" { // instead of a wildcard, the example's headers give the actual type
		text += "\nContent-Type: " + media
	}
	text += formatHeaders(op.Example.ResponseHeaders)
	if body != nil {
		text += "\n\n" + formatBody(media, body)
	}
	p.addCode("http", text)
}

// formatHeaders returns a line for each header. Every line starts with a line break.
func formatHeaders(headers orderedObject[string]) string {
	var text strings.Builder
	for _, header := range headers {
		text.WriteString("\n" + header.name + ": " + header.value)
	}
	return text.String()
}

// exampleResponse returns the last success response that has an example, or else the first success response.
func exampleResponse(op operation) (status string, res response) {
	for _, candidate := range op.Responses {
		_, body := firstExample(candidate.value.Content)
		if isSuccess(candidate.name) && (status == "" || body != nil) {
			status, res = candidate.name, candidate.value
		}
	}
	return status, res
}

// firstExample returns the first media type that has an example. The body is nil if there is none.
func firstExample(content orderedObject[mediaType]) (media string, body jsontext.Value) {
	for _, entry := range content {
		if entry.value.Example != nil {
			return entry.name, entry.value.Example
		}
	}
	return "", nil
}

func curlCommand(op operation) string {
	address := op.Servers[0].URL + op.Example.Target
	if strings.ContainsAny(address, "?&") {
		address = shellQuote(address)
	}
	parts := []string{"curl -X " + op.method + " " + address}
	if op.method == "GET" {
		parts = []string{"curl " + address}
	}
	for _, header := range op.Example.Headers {
		parts = append(parts, "-H "+shellQuote(header.name+": "+header.value))
	}
	return strings.Join(append(parts, curlBodyOptions(op)...), " \\\n  ")
}

func curlBodyOptions(op operation) []string {
	if op.RequestBody == nil {
		if op.Example.File != "" {
			return []string{"-o " + op.Example.File}
		}
		return nil
	}
	media, body := firstExample(op.RequestBody.Content)
	contentType := func(media string) string { return "-H " + shellQuote("Content-Type: "+media) }
	switch {
	case op.Example.File != "":
		return []string{contentType(op.RequestBody.Content[0].name), "--data-binary @" + op.Example.File}
	case body == nil:
		return nil
	case media == jsonMediaType:
		return []string{"--json " + shellQuote(compactJSON(body))}
	}
	return []string{contentType(media), "--data-binary " + shellQuote(formatBody(media, body))}
}

func shellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// formatBody returns an example as it is sent. The example of a text media type is a JSON string.
func formatBody(media string, body jsontext.Value) string {
	if media == jsonMediaType {
		return formatJSON(body)
	}
	var text string
	if json.Unmarshal(body, &text) == nil {
		return text
	}
	return compactJSON(body)
}

func compactJSON(value jsontext.Value) string {
	compact := value.Clone()
	_ = compact.Compact() // the value was valid when the document was parsed
	return string(compact)
}

// maxInlineJSONWidth is the width up to which a nested JSON value stays on one line.
const maxInlineJSONWidth = 90

// formatJSON indents a JSON value, but keeps short nested objects and arrays on one line.
func formatJSON(value jsontext.Value) string { return indentJSON(value, "") }

func indentJSON(value jsontext.Value, indent string) string {
	compact := compactJSON(value)
	if len(compact) <= len("{}") || indent != "" && len(indent)+len(compact) <= maxInlineJSONWidth {
		return compact
	}
	inner := indent + "  "
	var lines []string
	var object orderedObject[jsontext.Value]
	var array []jsontext.Value
	switch {
	case value.Kind() == '{' && json.Unmarshal(value, &object) == nil:
		for _, m := range object {
			lines = append(lines, fmt.Sprintf("%s%q: %s", inner, m.name, indentJSON(m.value, inner)))
		}
		return "{\n" + strings.Join(lines, ",\n") + "\n" + indent + "}"
	case value.Kind() == '[' && json.Unmarshal(value, &array) == nil:
		for _, item := range array {
			lines = append(lines, inner+indentJSON(item, inner))
		}
		return "[\n" + strings.Join(lines, ",\n") + "\n" + indent + "]"
	}
	return compact
}
