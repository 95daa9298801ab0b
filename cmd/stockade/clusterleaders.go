package main

import (
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
)

// This file has the "stockade cluster" subcommands that move shard leadership.

func newDrainCommand() *cobra.Command {
	const long = `Transfer leadership of all shards from a node to other nodes, so that clients do not
notice when it restarts. The node keeps its replicas. It leads no shards until you
run "stockade cluster undrain".`
	return newNodeOperationCommand("drain", "Move shard leadership off a node before a restart", long, http.MethodPost, "/drain")
}

func newHandoffCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "handoff SHARD", Short: "Transfer leadership of a shard to another node"}
	to := cmd.Flags().String("to", "", "`NODE` that becomes the leader; it must have a replica of the shard (default: the next such node)")
	return asClusterOperation(cmd, func(shard string) admin.Request {
		path := "/v1/cluster/shards/" + url.PathEscape(shard) + "/handoff"
		return admin.Request{Method: http.MethodPost, Path: path, Query: map[string]string{"to": *to}}
	})
}
