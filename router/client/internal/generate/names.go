package main

import (
	"slices"
	"strings"
)

// pascalCase converts a name from snake_case to PascalCase.
func pascalCase(name string) string {
	var b strings.Builder
	for word := range strings.SplitSeq(name, "_") {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}

// camelCase converts a name from snake_case to camelCase.
func camelCase(name string) string {
	return strings.ToLower(name[:1]) + pascalCase(name)[1:]
}

// pythonKeywords lists the Python keywords that occur as names in the API.
var pythonKeywords = []string{"from", "return", "with"}

// pythonName appends an underscore to a name that is a Python keyword. The client removes the underscore when it sends
// a request.
func pythonName(name string) string {
	if slices.Contains(pythonKeywords, name) {
		return name + "_"
	}
	return name
}

// hasPythonKeyword reports whether the name of any field is a Python keyword, which a class cannot declare as a field.
func hasPythonKeyword(fields []field) bool {
	return slices.ContainsFunc(fields, func(f field) bool { return slices.Contains(pythonKeywords, f.Name) })
}

// formatStringList formats names as a list literal that is valid in JavaScript, Python and PHP.
func formatStringList(quote string, names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = quote + name + quote
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}
