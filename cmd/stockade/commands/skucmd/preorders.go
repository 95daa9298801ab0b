package skucmd

import (
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/api"
)

func newSKUPreordersCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:        "preorders [SKU]",
		SuggestFor: []string{"backorders", "ready"},
		Short:      "List pre-orders that are ready to ship",
		Long: `List pre-orders that are ready to ship, oldest first. A pre-order is a confirmed
reservation that included backordered units. It is ready when all of its units
have arrived. The list shows the goods that are left to ship.

Without a SKU, the command lists the pre-orders of all SKUs. With --json, it
prints one line of JSON per order.`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: cli.CompleteSKU,
	})
	waiting := cmd.Flags().Bool("waiting", false, "list the pre-orders that are still waiting for stock instead")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		query := map[string]string{"preorders": "ready", "limit": strconv.Itoa(cli.ListPageSize)}
		if *waiting {
			query["preorders"] = "waiting"
		}
		if len(args) > 0 {
			if _, err := cli.CallAPI(cmd, admin.Request{Method: http.MethodGet, Path: cli.SKUPath(args[0], "")}); err != nil {
				return err // A misspelled SKU must not look like an empty list.
			}
			query["sku"] = args[0]
		}
		return printAllPages(cmd, "/v1/reservations", query, func(w io.Writer, all []api.Reservation) { showPreorders(w, all, *waiting) })
	}
	return cmd
}

func showPreorders(w io.Writer, all []api.Reservation, waiting bool) {
	switch {
	case len(all) == 0 && waiting:
		fmt.Fprintln(w, "No pre-orders are waiting for stock.")
	case len(all) == 0:
		fmt.Fprintln(w, "No pre-orders are ready to ship. Use --waiting to list those that are waiting for stock.")
	case waiting:
		fmt.Fprintf(w, "RESERVATION\tCONFIRMED\tUNSHIPPED\tBACKORDERED\n")
	default:
		fmt.Fprintf(w, "RESERVATION\tCONFIRMED\tUNSHIPPED\tREADY SINCE\n")
	}
	for _, r := range all {
		last := cli.FormatLocalTime(r.ReadyAt)
		if waiting {
			last = cli.FormatCartLines(r.Backordered)
		}
		unshipped := cli.FormatCartLines(cli.GoodsIn(&r, r.Unshipped))
		if r.Unshipped == nil {
			unshipped = "unknown, of " + cli.FormatCartLines(r.Lines)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", r.ID, cli.FormatLocalTime(r.EndedAt), unshipped, last)
	}
}
