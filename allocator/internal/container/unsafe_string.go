package container

import "unsafe"

// UnsafeString returns a string that shares memory with b. The string is valid only while b is unchanged.
//
// The strings of a decoded command are valid only while the command is applied, so the ledger must copy any that it
// keeps. The names of buckets and the texts of records never change.
func UnsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
