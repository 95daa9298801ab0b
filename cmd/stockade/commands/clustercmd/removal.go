package clustercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/api"
)

// withRemovalPreview adds the preview to "stockade cluster remove". If the command skips the preview, it still prints
// the preview's warnings, which the cluster cannot compute once the removal has begun.
func withRemovalPreview(cmd *cobra.Command) *cobra.Command {
	hasPreviewed := false
	remove := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !hasPreviewed {
			// If the preview fails, the removal reports its own error.
			if preview, err := cli.FetchJSON[api.Operations](cmd, removalPreviewRequest(args[0])); err == nil {
				showNewWarnings(cmd.ErrOrStderr(), preview.Warnings, nil)
			}
		}
		return remove(cmd, args)
	}
	return cli.WithPreview(cmd, func(cmd *cobra.Command, w io.Writer, args []string) (cli.Preview, error) {
		hasPreviewed = true
		return previewNodeRemoval(cmd, w, args)
	})
}

func removalPreviewRequest(node string) admin.Request {
	return admin.Request{Method: http.MethodGet, Path: "/v1/cluster/nodes/" + url.PathEscape(node) + "/removal"}
}

// previewNodeRemoval is the cli.PreviewFunc of "stockade cluster remove". It shows what the removal would do and cost.
func previewNodeRemoval(cmd *cobra.Command, w io.Writer, args []string) (cli.Preview, error) {
	body, err := cli.CallAPI(cmd, removalPreviewRequest(args[0]))
	if err != nil {
		return cli.Preview{}, err
	}
	var pending api.Operations
	if err = cli.DecodeResponse(body, &pending); err == nil {
		showNodeRemoval(w, args[0], &pending)
	}
	return cli.Preview{Phrase: "remove " + args[0], Document: json.RawMessage(body)}, err
}

// showNodeRemoval prints the consequences of removing a node.
func showNodeRemoval(w io.Writer, node string, pending *api.Operations) {
	newReplicas := make(map[string][]int)
	for _, o := range pending.Operations {
		if o.Kind == "fills" && !o.EventHistory && o.Shard != nil {
			newReplicas[o.Node] = append(newReplicas[o.Node], *o.Shard)
		}
	}
	fmt.Fprintf(w, "Node %s will be removed permanently:\n", node)
	for _, other := range slices.Sorted(maps.Keys(newReplicas)) {
		fmt.Fprintf(w, "- node %s will receive a replica of %s (estimated memory afterward: %s)\n",
			other, api.ShardList(newReplicas[other]), formatEstimatedMemory(pending.ReceivingNodes, other))
	}
	if pending.FailureTolerance != nil {
		fmt.Fprintf(w, "- node failures that the cluster can tolerate afterward: %d\n", *pending.FailureTolerance)
	}
	fmt.Fprintf(w, "- survives the loss of a zone afterward: %s\n", cmp.Or(pending.SurvivesZoneLoss, api.ZoneSurvivalUnknown))
	showNewWarnings(w, pending.Warnings, nil)
}

// formatEstimatedMemory returns the percentage of its memory budget that a receiving node would use, or "unknown".
func formatEstimatedMemory(receivers []api.ReceivingNode, node string) string {
	for _, receiver := range receivers {
		if receiver.Node == node && receiver.EstimatedMemoryUsed != nil {
			return fmt.Sprintf("%.0f%% of its limit", 100**receiver.EstimatedMemoryUsed)
		}
	}
	return "unknown"
}
