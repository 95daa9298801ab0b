// Package container has what a replicated state is built from, and knows nothing of stock: an index and an array that the garbage collector
// need not scan, hashes that are the same in all versions, and the stream of a snapshot.
package container
