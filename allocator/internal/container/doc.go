// Package container provides the data structures from which the replicated state is built: a hash index and a
// copy-on-write array that the garbage collector need not scan, a copy-on-write sorted list, hash functions that are the
// same in all releases, and the encoding of snapshot streams. It contains no inventory logic.
package container
