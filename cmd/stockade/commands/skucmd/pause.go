package skucmd

import (
	"cmp"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/api"
	"stockade/router/client"
)

// pendingShardsHelp ends the help of a pause and of a resume.
const pendingShardsHelp = `

The command prints the time at which the change took effect on all shards. If a
shard does not respond in time, the command names that shard. The change is still
stored, and the shard applies it as soon as it is reachable. Run the command again
to check.`

func newSKUPauseCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "pause SKU",
		Short: "Pause sales of a SKU",
		Long: `Pause sales of a SKU. New reservations are rejected. Open reservations can still
be confirmed, canceled and extended.` + pendingShardsHelp,
		Args: cobra.ExactArgs(1),
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		request := admin.Request{Method: http.MethodPost, Path: cli.SKUPath(args[0], "/pause")}
		show := withClusterSales(cmd, showSKU)
		err := cli.FetchAndPrint(cmd, request, func(w io.Writer, sku *api.SKU) {
			show(w, sku)
			cli.ShowIfStopIsPending(w, sku.PendingShards)
		})
		return cli.WarnIfStopFailed(err)
	}
	return cli.MarkDestructive(cmd)
}

func newSKUResumeCommand() *cobra.Command {
	var key string
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "resume SKU",
		Short: "Resume sales of a paused SKU",
		Long: `Resume sales of a paused SKU. If the pause has interrupted a draw, first set a
future start with "stockade sku set". Otherwise, the command changes nothing,
because all buyers whose turns have passed would be admitted together.` + pendingShardsHelp,
		Args: cobra.ExactArgs(1),
	})
	cli.AddIdempotencyKeyFlag(cmd, &key)
	cli.AddAllowFlag(cmd, api.ObjectionInterruptedDraw)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		request := admin.Request{
			Method: http.MethodPost, Path: cli.SKUPath(args[0], "/resume"), Query: allowQuery(cmd),
			Header: map[string]string{"Idempotency-Key": cmp.Or(key, client.NewKey())},
		}
		return cli.FetchAndPrint(cmd, request, withClusterSales(cmd, showSKU))
	}
	return cmd
}
