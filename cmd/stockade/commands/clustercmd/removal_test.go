package clustercmd

import (
	"strings"
	"testing"

	"stockade/router/api"
)

// TestRemovalShowsWarnings uses a removal that is complete at once, like that of a stopped node without replicas.
func TestRemovalShowsWarnings(t *testing.T) {
	pending := &api.Operations{Warnings: []string{"History is lost."}}
	var preview, result strings.Builder
	showNodeRemoval(&preview, "d", pending)
	showOperations(&result, pending)
	for _, output := range []string{preview.String(), result.String()} {
		if !strings.Contains(output, "Warning: History is lost.") {
			t.Errorf("the output is %q, want the warning", output)
		}
	}
}
