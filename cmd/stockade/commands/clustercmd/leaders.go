package clustercmd

import (
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/api"
)

// This file has the "stockade cluster" subcommands that move shard leadership.

// leaderChangeTimeoutMs is the longest timeout that the API accepts. Shard 0 must commit the change. If its leader has
// a slow disk, the node retries the change until another node has taken over, which outlasts the default timeout.
const leaderChangeTimeoutMs = "30000"

func leaderChangeRequest(path string, query map[string]string) admin.Request {
	header := map[string]string{"X-Timeout-Ms": leaderChangeTimeoutMs}
	return admin.Request{Method: http.MethodPost, Path: path, Query: query, Header: header}
}

func newDrainCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move shard leadership off a node before a restart",
		Long: `Transfer leadership of all shards from a node to other nodes, so that clients do not
notice when it restarts. The node keeps its replicas. It leads no shards until you
run "stockade cluster undrain".

With --wait, the command also waits for replicas that are moving, unless their new
node is down.`,
	}
	return asClusterOperation(cmd, func(node string) admin.Request {
		return leaderChangeRequest("/v1/cluster/nodes/"+url.PathEscape(node)+"/drain", nil)
	}, isDrainedDespiteBlockedMoves)
}

// isDrainedDespiteBlockedMoves reports whether a node leads no shard, and all pending operations wait for a new host that is
// down. Such a move can wait indefinitely, so a drain does not wait for it.
func isDrainedDespiteBlockedMoves(cmd *cobra.Command, node string) bool {
	cluster, err := cli.FetchJSON[api.Cluster](cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"})
	if err != nil {
		return false // The next poll of the operations reports a lasting error.
	}
	hasNoSuccessor := func(s api.Shard) bool { return s.Leader == nil && !s.Idle || s.Leader != nil && *s.Leader == node }
	if slices.ContainsFunc(cluster.Shards, hasNoSuccessor) {
		return false
	}
	blockedShards := make(map[int]bool)
	for _, o := range cluster.Operations {
		isDown := slices.ContainsFunc(cluster.Nodes, func(n api.Node) bool { return n.ID == o.Node && !n.Alive })
		switch {
		case o.Kind == "fills" && isDown && o.Shard != nil:
			blockedShards[*o.Shard] = true
		case o.Kind != "drops" && o.Kind != "leaves":
			return false
		}
	}
	canProceed := func(o api.Operation) bool { return o.Shard != nil && !blockedShards[*o.Shard] }
	return len(blockedShards) > 0 && !slices.ContainsFunc(cluster.Operations, canProceed)
}

func newHandoffCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "handoff SHARD",
		Short: "Transfer leadership of a shard to another node",
		Long: `Transfer leadership of a shard to another node.

With --to, the leader is pinned: it stays on that node when nodes join, leave or
restart. Another node leads only while the pinned node is down or drained, or has
a slow disk or a poor network link.

Without --to, the command removes the pin, and Stockade chooses the new leader:
another node that has a replica of the shard and is not drained.`,
		Example: `  stockade cluster handoff 0 --to a --wait
  stockade cluster handoff 0`,
	}
	to := cmd.Flags().String("to", "", "`NODE` to pin the leader to; it must have a replica of the shard")
	return asClusterOperation(cmd, func(shard string) admin.Request {
		path := "/v1/cluster/shards/" + url.PathEscape(shard) + "/handoff"
		return leaderChangeRequest(path, map[string]string{"to": *to})
	}, nil)
}
