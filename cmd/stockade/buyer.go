package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
)

func newBuyerCommand() *cobra.Command {
	group := &cobra.Command{
		Use:     "buyer",
		Short:   "Forget who a buyer is",
		GroupID: "use",
		Long: `Forget who a buyer is, through the administration API of a running node. How many
units count against a buyer's limit is told by "stockade sku buyer".`,
		Example: "  stockade buyer erase b-17",
	}
	group.AddCommand(newBuyerEraseCommand())
	return group
}

func newBuyerEraseCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{
		Use:   "erase BUYER",
		Short: "Erase a buyer's id from everything that the cluster keeps",
		Long: `Erase a buyer's id from reservations, receipts and the diary, and tell all who
read events to do the same. What was bought stays sold, and can be shipped and
returned. A buyer who holds something, or waits, is refused. Backups that were
taken before keep the id.

On a terminal the command says what the buyer has bought, and asks.`,
		Args: cobra.ExactArgs(1),
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return ask(cmd, admin.Request{Method: http.MethodPost, Path: "/v1/buyers/erase", Body: api.EraseBuyerRequest{BuyerID: args[0]}}, showErased)
	}
	return afterQuestion(cmd, tellErasure)
}

func tellErasure(cmd *cobra.Command, w io.Writer, args []string) (words string, err error) {
	const most = 10
	var all []api.Reservation
	for query := (map[string]string{"buyer": args[0], "ended": "1"}); ; {
		page, err := answerTo[api.ReservationPage](cmd, admin.Request{Method: http.MethodGet, Path: "/v1/reservations", Query: query})
		if err != nil {
			return "", err
		}
		if all = append(all, page.Data...); page.NextCursor == nil {
			break
		}
		query["cursor"] = *page.NextCursor
	}
	fmt.Fprintf(w, "Buyer %q is in %d reservations and receipts, and can't be found by that name afterwards.\n", args[0], len(all))
	for _, r := range all[max(0, len(all)-most):] {
		var lines []string
		for _, l := range r.Lines {
			lines = append(lines, fmt.Sprintf("%d × %s", l.Quantity, l.SKU))
		}
		fmt.Fprintf(w, "- %s, %s: %s\n", howLongAgo(r.CreatedAt), r.Status, strings.TrimSpace(strings.Join(lines, ", ")+" "+r.Reference))
	}
	return "erase " + args[0], nil
}

func showErased(w io.Writer, e *api.ErasedBuyer) {
	fmt.Fprintf(w, "erased from %d reservations and receipts\n", e.Erased)
	if len(e.Silent) > 0 {
		fmt.Fprintf(w, "repeat this when these nodes are back, whose diary may still have the id: %s\n", strings.Join(e.Silent, ", "))
	}
}
