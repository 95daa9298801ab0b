package warnings

import (
	"fmt"
	"slices"
	"strings"
)

// maxListedNames is the number of names that a warning lists.
const maxListedNames = 5

// Join combines warnings, each of which may be empty, into the text of one response.
func Join(warnings ...string) string {
	isEmpty := func(warning string) bool { return warning == "" }
	return strings.Join(slices.DeleteFunc(slices.Clone(warnings), isEmpty), " ")
}

// listNames returns a text such as "a, b, c, d, e and 2 more".
func listNames(names []string) string {
	if more := len(names) - maxListedNames; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListedNames], ", "), more)
	}
	return strings.Join(names, ", ")
}
