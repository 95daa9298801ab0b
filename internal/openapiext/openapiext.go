// Package openapiext interprets the extensions that replace standard keywords in openapi.json. Third-party generators
// ignore the extensions. The project's own generators and tests read the document through this package.
package openapiext

import "strings"

// standardKeywords replaces only the names of members, because a quotation mark inside a JSON string is escaped.
var standardKeywords = strings.NewReplacer(
	// A later release can add values to such a list, so a generated client must accept any string.
	`"x-extensible-enum":`, `"enum":`,
	// Such an object has a full and a short form. Generators fail on anyOf, so the object also lists the fields itself.
	`"x-stockade-forms":`, `"anyOf":`,
)

// Strict returns the document with standard keywords in place of the extensions. The result describes exactly what this
// release sends and accepts.
func Strict(document []byte) []byte {
	return []byte(standardKeywords.Replace(string(document)))
}
