package ordercmd

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/internal/wording"
	"stockade/router/api"
)

func newReservationFindCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:        "find",
		SuggestFor: []string{"search", "list"},
		Short:      "Find reservations and orders by reference, buyer or SKU",
		Long: `Find reservations by reference, buyer or SKU, oldest first. A reservation must
match all flags that you pass. For references and buyers, the search ignores
letter case, surrounding spaces and a leading #.

Confirmed orders are found for the whole return window. Expired and canceled
reservations are found only within the retention period, and only then does an
order show its reference. TO PACK lists the unshipped units that are neither
backordered nor untracked. With --json, the command prints one line of JSON per
reservation.`,
		Example: `  stockade reservation find --reference W-10023
  stockade reservation find --buyer ann@example.com
  stockade reservation find --sku sneaker-42 --json > orders.jsonl`,
		Args: cobra.NoArgs,
	})
	reference := cmd.Flags().String("reference", "", "the complete reference, such as an order number")
	buyer := cmd.Flags().String("buyer", "", "the complete buyer ID")
	sku := cmd.Flags().String("sku", "", "a SKU that the reservations contain")
	_ = cmd.RegisterFlagCompletionFunc("sku", cli.CompleteSKU) // It fails only for an unknown flag.
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *reference == "" && *buyer == "" && *sku == "" {
			return cli.UsageErrorf(cmd, "pass --reference, --buyer or --sku")
		}
		count, err := printFoundReservations(cmd, map[string]string{
			"reference": *reference, "buyer": *buyer, "sku": *sku,
			"spelling": "any", "ended": "1", "limit": strconv.Itoa(cli.ListPageSize),
		})
		if err != nil || count > 0 {
			return err
		}
		// A misspelled SKU must not look like an empty list. The check comes last, because a deleted SKU can have orders.
		if *sku != "" {
			if err := checkSKUCanHaveOrders(cmd, *sku); err != nil {
				return err
			}
		}
		if !cli.WantsJSON(cmd) {
			fmt.Fprintln(cmd.OutOrStdout(), "No reservations found.")
		}
		return nil
	}
	return cmd
}

// checkSKUCanHaveOrders returns an error if the SKU does not exist or is a bundle.
func checkSKUCanHaveOrders(cmd *cobra.Command, name string) error {
	sku, err := cli.FetchJSON[api.SKU](cmd, admin.Request{Method: http.MethodGet, Path: cli.SKUPath(name, "")})
	if err != nil {
		return err
	}
	if len(sku.Components) > 0 {
		return fmt.Errorf("cannot search for the bundle %s, because orders list only its components; pass a component, such as --sku %s",
			name, wording.ShellWord(sku.Components[0].SKU))
	}
	return nil
}

// printFoundReservations runs a search, and returns the number of results. It prints each page on arrival, because a
// SKU can have millions of orders.
func printFoundReservations(cmd *cobra.Command, query map[string]string) (count int, err error) {
	var incompleteUntil api.Time
	err = cli.FetchAllPages(cmd, "/v1/reservations", query, func(page *api.ReservationPage) (*string, error) {
		incompleteUntil = max(incompleteUntil, page.IncompleteUntil)
		withHeading := count == 0 && len(page.Data) > 0
		count += len(page.Data)
		return page.NextCursor, cli.PrintList(cmd, page.Data, func(w io.Writer, found []api.Reservation) {
			showFoundReservations(w, found, withHeading)
		})
	})
	if incompleteUntil != 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "Orders confirmed up to %s may be missing, because they were\n"+
			"stored before the upgrade to format 6. Search for them by the exact buyer ID.\n", incompleteUntil)
	}
	return count, err
}

func showFoundReservations(w io.Writer, found []api.Reservation, withHeading bool) {
	const row = "%s\t%-9s\t%-18s\t%s\t%s\t%s\t%s\n" // The fixed widths align the first columns across pages.
	if withHeading {
		fmt.Fprintf(w, row, "RESERVATION", "STATUS", "FULFILLMENT", "CREATED", "REFERENCE", "LINES", "TO PACK")
	}
	for i := range found {
		r := &found[i]
		reference := cli.NoValue
		if r.Reference != "" {
			reference = strconv.Quote(r.Reference)
		}
		lines := cmp.Or(cli.FormatCartLines(r.Lines), cli.NoValue)
		fmt.Fprintf(w, row, r.ID, r.Status, cli.FormatFulfillment(r), cli.FormatLocalTime(r.CreatedAt), reference, lines, cli.FormatUnitsToPack(r))
	}
}
