// Package stack prepares the stack of a goroutine that serves one short request.
package stack

// frameBytes makes a new stack grow to 16 KiB, which fits a request. The runtime caches no larger stacks per core.
const frameBytes = 12 << 10

// Grow enlarges the stack of a goroutine that has just started. Otherwise, the runtime doubles the stack several times
// during a request, and adjusts every frame each time. That takes a seventh of the CPU time of a read.
//
//go:noinline
func Grow() {
	var frame [frameBytes]byte
	use(&frame)
}

//go:noinline
func use(*[frameBytes]byte) {}
