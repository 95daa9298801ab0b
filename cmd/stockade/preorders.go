package main

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
)

func newSKUPreordersCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{
		Use:        "preorders [SKU]",
		SuggestFor: []string{"backorders", "ready"},
		Short:      "List the orders that were sold ahead and can go out",
		Long: `List the orders that were sold before their units were there, have got all of them,
and have not left yet: the oldest first, of one SKU or of all. With --waiting those
that still lack units. With --json every order is one line of JSON.`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeSKU,
	})
	waiting := cmd.Flags().Bool("waiting", false, "list those that still lack units instead")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		query := map[string]string{"preorders": "ready", "limit": strconv.Itoa(listPage)}
		if *waiting {
			query["preorders"] = "waiting"
		}
		if len(args) > 0 {
			if _, err := fetch(cmd, admin.Request{Method: http.MethodGet, Path: skuPath(args[0], "")}); err != nil {
				return err // a typing error must not look like an empty list
			}
			query["sku"] = args[0]
		}
		return listAll(cmd, "/v1/reservations", query, func(w io.Writer, all []api.Reservation) { showPreorders(w, all, *waiting) })
	}
	return cmd
}

func showPreorders(w io.Writer, all []api.Reservation, waiting bool) {
	switch {
	case len(all) == 0 && waiting:
		fmt.Fprintln(w, "No order lacks units.")
	case len(all) == 0:
		fmt.Fprintln(w, "No order that was sold ahead is ready to go out. --waiting lists those that lack units.")
	case waiting:
		fmt.Fprintf(w, "RESERVATION\tSOLD\tLINES\tSTILL TO COME\n")
	default:
		fmt.Fprintf(w, "RESERVATION\tSOLD\tLINES\tREADY SINCE\n")
	}
	for _, r := range all {
		last := r.ReadyAt.String()
		if waiting {
			last = linesText(r.Backordered)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", r.ID, r.EndedAt, linesText(r.Lines), last)
	}
}

func linesText(lines []api.Line) string {
	var all []string
	for _, l := range lines {
		if l.Quantity > 0 {
			all = append(all, fmt.Sprintf("%d × %s", l.Quantity, l.SKU))
		}
	}
	return strings.Join(all, ", ")
}
