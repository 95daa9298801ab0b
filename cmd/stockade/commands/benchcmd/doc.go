// Package benchcmd implements "stockade bench", which runs load tests.
package benchcmd
