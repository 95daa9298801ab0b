package plan

import (
	"slices"
	"strings"

	"stockade/router/api"
)

// Allowed contains the codes of the objections that a request overrides.
type Allowed []string

// ParseAllowed returns the codes in a valid value of the parameter allow, which may be empty.
func ParseAllowed(list string) Allowed {
	isNoCode := func(code string) bool { return code == "" || code == api.AllowNone }
	return slices.DeleteFunc(strings.Split(list, ","), isNoCode)
}

// Has reports whether an objection is overridden.
func (a Allowed) Has(code string) bool { return slices.Contains(a, code) }

// String returns the value of the parameter allow, which is never empty.
func (a Allowed) String() string {
	if len(a) == 0 {
		return api.AllowNone
	}
	return strings.Join(a, ",")
}
