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
	all := []*cobra.Command{{
		Use: "stop-sales", Short: "Stop all sales at once",
		Long: `Stop all sales: nobody can reserve any SKU, nor one that is made later, until
"stockade cluster resume-sales". What buyers hold can still be confirmed, canceled
and extended. It is in effect when the command ends; a shard that does not answer
is named, and stops as soon as it has a leader that knows.`,
	}, {
		Use: "resume-sales", Short: "Sell again after stop-sales",
		Long: `Sell again after "stockade cluster stop-sales". SKUs that were paused themselves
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
		fmt.Fprintln(w, `The cluster's upgrade is not finished, so each SKU was paused by itself. New ones will sell.`)
		showBulk(w, s.BySKU)
	case s.Stopped && s.By != "unknown":
		fmt.Fprintf(w, "ALL SALES ARE STOPPED, since %s, by %s. \"stockade cluster resume-sales\" ends that\n", s.Since, s.By)
	case s.Stopped:
		fmt.Fprintf(w, "ALL SALES ARE STOPPED, since %s. \"stockade cluster resume-sales\" ends that\n", s.Since)
	default:
		fmt.Fprintln(w, `The cluster sells, but for SKUs that were paused themselves: "stockade sku list --filter paused"`)
	}
	if s.PendingShards != nil {
		fmt.Fprintf(w, "No answer from %s: repeat the command to check\n", api.ShardList(s.PendingShards))
	}
}
