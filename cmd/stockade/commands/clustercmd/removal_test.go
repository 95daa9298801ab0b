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

func TestRemovalPreviewShowsCosts(t *testing.T) {
	var preview strings.Builder
	showNodeRemoval(&preview, "d", &api.Operations{
		Operations:       []api.Operation{{Kind: "fills", Node: "a", Shard: new(0)}, {Kind: "fills", Node: "b", Shard: new(1)}},
		ReceivingNodes:   []api.ReceivingNode{{Node: "a", EstimatedMemoryUsed: new(1.16)}, {Node: "b"}},
		SurvivesZoneLoss: api.ZoneSurvivalNo,
	})
	for _, want := range []string{
		"node a will receive a replica of shard 0 (estimated memory afterward: 116% of its limit)",
		"node b will receive a replica of shard 1 (estimated memory afterward: unknown)",
		"survives the loss of a zone afterward: no",
	} {
		if !strings.Contains(preview.String(), want) {
			t.Errorf("the preview is %q, want it to contain %q", preview.String(), want)
		}
	}
}
