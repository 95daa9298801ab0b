package clustercmd

import (
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/internal/wording"
	"stockade/router/api"
)

func newActivateAllShardsCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "split",
		Short: "Activate all shards (irreversible)",
		Long: `Activate all shards. By default, a new cluster has one active shard. Activate the
others if the leader of that shard is CPU-bound while other nodes have spare CPU.

We recommend one active shard per three nodes. Before it asks for confirmation,
the command compares that with your cluster. --dry-run shows only the comparison.
Keep one active shard for carts that sell out, and for SKUs with only a few units.

Sales continue during the change, and retries of earlier requests return their
original results. No stock moves immediately. A SKU's stock is distributed about a
second after its first sale on a newly active shard.

Set per-buyer limits before you run this command. For most buyers, a limit that you
set later does not count units from before the activation.

This cannot be undone. On a terminal, the command asks for confirmation. In a
script, it does not ask.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, err := cli.CallAPI(cmd, admin.Request{Method: http.MethodPost, Path: "/v1/cluster/split"}); err != nil {
				return err
			}
			cli.RecordIrreversibleChange(cmd)
			return cli.FetchAndPrint(cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"}, showActiveShards)
		},
	})
	return cli.WithPreview(cmd, previewSplit)
}

// previewSplit says whether a split suits the cluster.
func previewSplit(cmd *cobra.Command, w io.Writer, _ []string) (cli.Preview, error) {
	cluster, err := cli.FetchJSON[api.Cluster](cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"})
	if err != nil {
		return cli.Preview{}, err
	}
	if !slices.ContainsFunc(cluster.Shards, func(s api.Shard) bool { return s.Idle }) {
		fmt.Fprintln(w, "All shards are already active.")
		return cli.Preview{Document: cluster}, nil
	}
	fmt.Fprintln(w, splitAdvice(len(cluster.Nodes), len(cluster.Shards)))
	fmt.Fprintln(w, `This cannot be undone. See "stockade cluster split --help" for how to prepare.`)
	return cli.Preview{Phrase: "split", Document: cluster}, nil
}

// nodesPerActiveShard is the ratio that measured best over all workloads. Each node then has one active replica.
const nodesPerActiveShard = 3

// maxMeasuredNodes is the size of the largest cluster whose throughput was measured.
const maxMeasuredNodes = 9

// splitAdvice compares a cluster after a split with the recommended ratio of nodes to active shards.
func splitAdvice(nodes, shards int) string {
	plan := fmt.Sprintf("A split would activate %s on %s. We recommend one active shard per three nodes.",
		wording.Count(shards, "shard"), wording.Count(nodes, "node"))
	recommended := max(1, nodes/nodesPerActiveShard)
	var verdict string
	switch {
	case shards <= recommended:
		verdict = "The cluster has enough nodes."
	case recommended == 1:
		verdict = "A split will probably make this cluster slower, so keep one active shard."
	default:
		verdict = fmt.Sprintf("That is %d for this cluster. With %d, a hot SKU sells faster than with one, but carts can be slower.",
			recommended, shards)
	}
	switch neededNodes := shards * nodesPerActiveShard; {
	case max(nodes, neededNodes) > maxMeasuredNodes:
		verdict += fmt.Sprintf(" Clusters of more than %d nodes have not been measured.", maxMeasuredNodes)
	case nodes < neededNodes:
		verdict += fmt.Sprintf(" To gain the most from a split, grow to %d nodes first.", neededNodes)
	}
	return plan + " " + verdict
}

// showActiveShards prints how many shards are active after "stockade cluster split", and how many nodes lead them.
func showActiveShards(w io.Writer, c *api.Cluster) {
	leads := make(map[string]int)
	for _, s := range c.Shards {
		if s.Leader != nil && !s.Idle {
			leads[*s.Leader]++
		}
	}
	fmt.Fprintf(w, "All shards are active: %s, led by %s. The console shows how each SKU's stock is rebalanced.\n", wording.Count(len(c.Shards), "shard"), wording.Count(len(leads), "node"))
}
