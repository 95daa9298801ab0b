package eventloop

import "strings"

// Field is one line of a request's header.
type Field struct{ Name, Value string }

// Header has the fields of a request in the order and spelling in which they were sent. Its methods ignore the case of
// names. A request has few fields, so searching a list is faster than building a map.
type Header []Field

// Lookup returns the first value of a field and the number of its values.
func (h Header) Lookup(name string) (first string, count int) {
	for i := range h {
		if !equalFoldASCII(h[i].Name, name) {
			continue
		}
		if count == 0 {
			first = h[i].Value
		}
		count++
	}
	return first, count
}

// Get returns the first value of a field, or "" if the field is missing.
func (h Header) Get(name string) string {
	first, _ := h.Lookup(name)
	return first
}

// GetUnique returns the value of a field, or "" if the field is missing or repeated.
func (h Header) GetUnique(name string) string {
	first, count := h.Lookup(name)
	if count > 1 {
		return ""
	}
	return first
}

// Has reports whether a field is present.
func (h Header) Has(name string) bool {
	_, count := h.Lookup(name)
	return count > 0
}

// Values returns all values of a field.
func (h Header) Values(name string) []string {
	var values []string
	for i := range h {
		if equalFoldASCII(h[i].Name, name) {
			values = append(values, h[i].Value)
		}
	}
	return values
}

// equalFoldASCII compares two ASCII strings, such as field names, without regard to case.
func equalFoldASCII(a, b string) bool {
	return len(a) == len(b) && (a == b || strings.EqualFold(a, b))
}
