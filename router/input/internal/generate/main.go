// Command generate writes the ranges and the choices of the request fields and parameters in the OpenAPI document as Go
// code. Run it with "go generate ./router/input".
package main

import (
	"bytes"
	"fmt"
	"go/format"
	"maps"
	"os"
	"slices"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: generate OPENAPI_FILE GO_FILE")
		os.Exit(2)
	}
	code, err := render(os.Args[1])
	if err == nil {
		err = os.WriteFile(os.Args[2], code, 0o644)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "generate:", err)
		os.Exit(1)
	}
}

const fileHeader = `// Code generated from router/httpapi/openapi.json by "go generate ./router/input". DO NOT EDIT.

package input

// documentedConstraints has the ranges and the choices that the OpenAPI document states.
var documentedConstraints = map[string]constraint{
`

// render returns the generated file.
func render(documentPath string) ([]byte, error) {
	doc, err := readDocument(documentPath)
	if err != nil {
		return nil, err
	}
	entries, err := tableEntries(doc.uses())
	if err != nil {
		return nil, err
	}
	code := bytes.NewBufferString(fileHeader)
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		fmt.Fprintf(code, "%q: %s,\n", key, entries[key])
	}
	code.WriteString("}\n")
	return format.Source(code.Bytes())
}

// use is one place where a request has a name with a range or with choices.
type use struct {
	name       string
	schemaName string // It is empty for a parameter.
	constraint string // The Go expression.
}

// tableEntries returns the constraints by key. A name is its own key if all of its uses agree. Otherwise, each body field
// gets the key "Schema.name", so that no type inherits the range of another.
func tableEntries(uses []use) (map[string]string, error) {
	entries := make(map[string]string)
	for _, u := range uses {
		key := u.name
		isAmbiguous := slices.ContainsFunc(uses, func(other use) bool { return other.name == u.name && other.constraint != u.constraint })
		if isAmbiguous && u.schemaName != "" {
			key = u.schemaName + "." + u.name
		}
		if earlier, exists := entries[key]; exists && earlier != u.constraint {
			return nil, fmt.Errorf("%s is both %s and %s, but the server validates a parameter by its name alone", key, earlier, u.constraint)
		}
		entries[key] = u.constraint
	}
	return entries, nil
}
