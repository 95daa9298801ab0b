package container

import "unsafe"

// Shared is a string in the memory of b, and valid as long as that does not change. Texts of a command are valid only
// while it is applied: what is kept of them must be copied. Names of buckets and texts of records never change.
func Shared(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
