package warnings

import (
	"slices"
	"strings"
)

// Join combines warnings, each of which may be empty, into the text of one response.
func Join(warnings ...string) string {
	isEmpty := func(warning string) bool { return warning == "" }
	return strings.Join(slices.DeleteFunc(slices.Clone(warnings), isEmpty), " ")
}
