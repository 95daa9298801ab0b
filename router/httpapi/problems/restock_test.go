package problems

import (
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router"
)

// TestRestockRejectionMentionsReturn checks that a client learns whether the return was recorded.
func TestRestockRejectionMentionsReturn(t *testing.T) {
	for want, rejection := range map[string]*router.Rejection{
		"The return was recorded":      {Code: allocator.CodeSKUNotFound, SKU: "b", NotRestocked: []string{"b"}},
		"may have recorded the return": {Code: allocator.CodeSKUNotFound, SKU: "b", ReturnMayBeRecorded: true},
	} {
		if got := Describe(rejection, Origin{Op: "return"}).Detail; !strings.Contains(got, want) {
			t.Errorf("the detail is %q, want it to contain %q", got, want)
		}
	}
}
