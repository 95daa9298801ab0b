package main

import (
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
)

func newSalesCommands() []*cobra.Command {
	all := []*cobra.Command{destructive(&cobra.Command{
		Use: "stop-sales", Short: "Stop sales of all SKUs",
		Long: `Stop sales of all SKUs until you run "stockade cluster resume-sales". The cluster
rejects all new reservations, including those for SKUs that are created later.
Open reservations can still be confirmed, canceled and extended.

Sales have stopped when the command returns. If a shard does not respond, the
command names that shard. The shard stops selling as soon as it has a leader that
has received the change.`,
	}), {
		Use: "resume-sales", Short: "Resume sales after stop-sales",
		Long: `Resume sales after "stockade cluster stop-sales". SKUs that were paused individually
stay paused.`,
	}}
	for _, cmd := range all {
		cmd.Args, cmd.RunE = cobra.NoArgs, func(cmd *cobra.Command, _ []string) error {
			return ask(cmd, admin.Request{Method: http.MethodPost, Path: "/v1/cluster/" + cmd.Name()}, showSales)
		}
		withAPI(cmd)
	}
	return all
}

// showSales says whether the cluster sells.
func showSales(w io.Writer, s *api.Sales) {
	switch {
	case s.BySKU != nil:
		fmt.Fprintln(w, `The cluster upgrade is not finalized, so each SKU was paused individually. SKUs that you create later will be on sale.`)
		showBulk(w, s.BySKU)
	case s.Stopped && s.By != "unknown":
		fmt.Fprintf(w, "ALL SALES ARE STOPPED (since %s, by %s). To resume, run: stockade cluster resume-sales\n", s.Since, s.By)
	case s.Stopped:
		fmt.Fprintf(w, "ALL SALES ARE STOPPED (since %s). To resume, run: stockade cluster resume-sales\n", s.Since)
	default:
		fmt.Fprintln(w, `Sales are running, except for SKUs that were paused individually. To list those, run: stockade sku list --filter paused`)
	}
	if s.PendingShards != nil {
		fmt.Fprintf(w, "No response from %s. Run the command again to check.\n", api.ShardList(s.PendingShards))
	}
}
