package main

import (
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"stockade/router/api"
)

func newReservationFindCommand() *cobra.Command {
	cmd := withAPIFlags(&cobra.Command{
		Use:        "find",
		SuggestFor: []string{"search", "list"},
		Short:      "Find reservations and orders by reference or buyer",
		Long: `Find reservations by reference, by buyer or by both, oldest first. The search
ignores letter case, surrounding spaces and a leading #.

Confirmed orders are found for the whole return window. Expired and canceled
reservations are found only within the retention period. With --json, the
command prints one line of JSON per reservation.`,
		Example: `  stockade reservation find --reference W-10023
  stockade reservation find --buyer ann@example.com`,
		Args: cobra.NoArgs,
	})
	reference := cmd.Flags().String("reference", "", "the complete reference, such as an order number")
	buyer := cmd.Flags().String("buyer", "", "the complete buyer ID")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *reference == "" && *buyer == "" {
			return usageErrorf(cmd, "pass --reference or --buyer")
		}
		query := map[string]string{
			"reference": *reference, "buyer": *buyer, "spelling": "any", "ended": "1", "limit": strconv.Itoa(listPageSize),
		}
		found, err := fetchReservations(cmd, query)
		if err != nil {
			return err
		}
		err = printList(cmd, found.Data, showFoundReservations)
		if found.IncompleteUntil != 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "Orders confirmed up to %s may be missing, because they were\n"+
				"stored before the upgrade to format 6. Search for them by the exact buyer ID.\n", found.IncompleteUntil)
		}
		return err
	}
	return cmd
}

// fetchReservations runs a search, and combines all of its pages into one.
func fetchReservations(cmd *cobra.Command, query map[string]string) (*api.ReservationPage, error) {
	all := new(api.ReservationPage)
	err := fetchAllPages(cmd, "/v1/reservations", query, func(page *api.ReservationPage) (*string, error) {
		all.Data = append(all.Data, page.Data...)
		all.IncompleteUntil = max(all.IncompleteUntil, page.IncompleteUntil)
		return page.NextCursor, nil
	})
	return all, err
}

func showFoundReservations(w io.Writer, found []api.Reservation) {
	if len(found) == 0 {
		fmt.Fprintln(w, "No reservations found.")
	} else {
		fmt.Fprintln(w, "RESERVATION\tSTATUS\tCREATED\tLINES")
	}
	for _, r := range found {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", r.ID, r.Status, r.CreatedAt, formatCartLines(r.Lines))
	}
}
