//go:build !replay

package clustersim

import "testing"

// isRepeatable reports whether the seed determines the order of the goroutines.
const isRepeatable = false

// makeRepeatable does nothing in an ordinary build. See replay_test.go.
func makeRepeatable(*testing.T) {}
