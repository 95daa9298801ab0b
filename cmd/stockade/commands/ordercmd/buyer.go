package ordercmd

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/internal/wording"
	"stockade/router/api"
)

// NewBuyerCommand returns the "stockade buyer" command with its subcommands.
func NewBuyerCommand() *cobra.Command {
	group := &cobra.Command{
		Use:     "buyer",
		Short:   "Erase a buyer's personal data",
		GroupID: "use",
		Long: `Erase a buyer's personal data. This calls the admin API of a running node.

To see a buyer's usage of a per-buyer limit, use "stockade sku buyer".`,
		Example: "  stockade buyer erase b-17",
	}
	group.AddCommand(newBuyerEraseCommand())
	return group
}

func newBuyerEraseCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "erase BUYER",
		Short: "Erase a buyer ID from the cluster",
		Long: `Erase a buyer ID from reservations, receipts and the audit log. The cluster also
emits a buyer.erased event, so that event consumers can erase their copies. This
cannot be undone.

The buyer's purchases stay sold, and can still be shipped and returned. Existing
backups still contain the ID.

The request is rejected while the buyer has an open reservation or a waitlist
entry.

On a terminal, the command lists the buyer's reservations and asks for
confirmation.`,
		Args: cobra.ExactArgs(1),
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		body := api.EraseBuyerRequest{BuyerID: args[0]}
		return cli.FetchAndPrint(cmd, admin.Request{Method: http.MethodPost, Path: "/v1/buyers/erase", Body: body}, showBuyerErasureResult)
	}
	return cli.WithPreview(cmd, previewBuyerErasure)
}

// previewBuyerErasure is the cli.PreviewFunc of "stockade buyer erase". It lists the buyer's most recent
// reservations.
func previewBuyerErasure(cmd *cobra.Command, w io.Writer, args []string) (cli.Preview, error) {
	const maxListed = 10
	all := []api.Reservation{}
	query := map[string]string{"buyer": args[0], "ended": "1"}
	err := cli.FetchAllPages(cmd, "/v1/reservations", query, func(page *api.ReservationPage) (*string, error) {
		all = append(all, page.Data...)
		return page.NextCursor, nil
	})
	if err != nil {
		return cli.Preview{}, err
	}
	now, err := cli.ServerTime(cmd)
	if err != nil {
		return cli.Preview{}, err
	}
	if len(all) == 0 {
		fmt.Fprintf(w, "Buyer %q has no reservations or receipts.\n", args[0])
	} else {
		fmt.Fprintf(w, "Buyer %q appears in %s (reservations and receipts). After erasure, you can no longer find them by this ID.\n",
			args[0], wording.Count(len(all), "record"))
	}
	for _, r := range all[max(0, len(all)-maxListed):] {
		contents := strings.TrimSpace(cli.FormatCartLines(r.Lines) + " " + r.Reference)
		fmt.Fprintf(w, "- %s, %s: %s\n", cli.FormatTimeAgo(r.CreatedAt, now), r.Status, contents)
	}
	fmt.Fprintln(w, "The ID may still be in the audit log or count toward a per-buyer limit. Erasure also removes it there.")
	return cli.Preview{Phrase: "erase " + args[0], Document: api.ReservationPage{Data: all}}, nil
}

func showBuyerErasureResult(w io.Writer, e *api.ErasedBuyer) {
	fmt.Fprintf(w, "Erased the buyer ID from %s (reservations and receipts), and from any audit log entries and limits\n",
		wording.Count(e.Erased, "record"))
	if len(e.Silent) > 0 {
		fmt.Fprintf(w, "No response from these nodes: %s. Their audit logs may still contain the ID. Run the command again when they are back.\n", strings.Join(e.Silent, ", "))
	}
}
