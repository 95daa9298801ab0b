package problems

import (
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router"
)

// TestRestockRejectionMentionsReturn checks that a client learns whether the return was recorded.
func TestRestockRejectionMentionsReturn(t *testing.T) {
	const want = "The return was recorded"
	rejection := &router.Rejection{Code: allocator.CodeSKUNotFound, SKU: "b", NotRestocked: []string{"b"}}
	if got := Describe(rejection, Origin{Op: "return"}).Detail; !strings.Contains(got, want) {
		t.Errorf("the detail is %q, want it to contain %q", got, want)
	}
}
