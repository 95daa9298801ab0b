package main

import (
	"slices"
	"strings"

	"stockade/internal/clientnames"
)

// hasPythonKeyword reports whether the name of any field is a Python keyword, which a class cannot declare as a field.
func hasPythonKeyword(fields []field) bool {
	return slices.ContainsFunc(fields, func(f field) bool { return clientnames.Python(f.Name) != f.Name })
}

// formatStringList formats names as a list literal that is valid in JavaScript, Python and PHP.
func formatStringList(quote string, names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = quote + name + quote
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}
