package main

import (
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
)

// This file has the "stockade cluster" subcommands that move shard leadership.

func newDrainCommand() *cobra.Command {
	const short = "Move shard leadership off a node before a restart"
	const long = `Transfer leadership of all shards from a node to other nodes, so that clients do not
notice when it restarts. The node keeps its replicas. It leads no shards until you
run "stockade cluster undrain".`
	return newNodeOperationCommand("drain", short, long, http.MethodPost, "/drain")
}

func newHandoffCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "handoff SHARD",
		Short: "Transfer leadership of a shard to another node",
		Long: `Transfer leadership of a shard to another node.

With --to, the leader is pinned: it stays on that node when nodes join, leave or
restart. Another node leads only while the pinned node is down, drained or has a
slow disk. Pinning requires format version 6.

Without --to, the command removes the pin, and the next replica becomes the
leader.`,
		Example: `  stockade cluster handoff 0 --to a --wait
  stockade cluster handoff 0`,
	}
	to := cmd.Flags().String("to", "", "`NODE` to pin the leader to; it must have a replica of the shard")
	return asClusterOperation(cmd, func(shard string) admin.Request {
		path := "/v1/cluster/shards/" + url.PathEscape(shard) + "/handoff"
		return admin.Request{Method: http.MethodPost, Path: path, Query: map[string]string{"to": *to}}
	})
}
