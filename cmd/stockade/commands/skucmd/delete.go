package skucmd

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

func newSKUDeleteCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "delete SKU",
		Short: "Delete a SKU that is not on sale",
		Long: `Permanently delete a SKU, including its policy and its remaining stock. Units that
were sold can still be returned.

A SKU can be deleted only if all of these conditions are met:

  - Its sale is paused or has ended.
  - It has no open reservations.
  - It is not a component of another SKU.
  - If it has a reported shipment or waiting pre-orders, all of its sold units
    have shipped. Otherwise, the command only warns about those units.

On a terminal, the command shows the SKU's stock and when it was last requested,
and then asks for confirmation.

To delete several SKUs, use "stockade sku bulk --delete".`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return cli.UsageErrorf(cmd, `%s; to delete several SKUs, use "stockade sku bulk --delete"`, cli.WrongArgsMessage(cmd, args))
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var warning cli.ChangeWarning
		if hadPreview := !cli.HasYesFlag(cmd) && cli.IsTerminal(cmd.InOrStdin()); !hadPreview {
			warning = checkUnshippedUnits(cmd, args[0])
		}
		_, err := cli.CallAPI(cmd, admin.Request{Method: http.MethodDelete, Path: cli.SKUPath(args[0], "")})
		return warning.ReportOnSuccess(cmd, err)
	}
	return cli.WithPreview(cmd, previewSKUDeletion)
}

// checkUnshippedUnits returns the warning for the deletion of a SKU, whose response has no body. A failed check never
// prevents the deletion.
func checkUnshippedUnits(cmd *cobra.Command, name string) cli.ChangeWarning {
	dryRun, err := cli.FetchJSON[api.BulkResult](cmd, admin.Request{
		Method: http.MethodPost, Path: "/v1/bulk", Query: map[string]string{"dry_run": "1"},
		Body: api.BulkRequest{SKUs: []string{name}, Delete: true},
	})
	if err != nil {
		return "Stockade could not check whether the SKU has sold units that have not shipped."
	}
	return cli.ChangeWarning(dryRun.Warning)
}

// previewSKUDeletion is the cli.PreviewFunc of "stockade sku delete". It shows the SKU's stock and when the SKU
// was last requested.
func previewSKUDeletion(cmd *cobra.Command, w io.Writer, args []string) (cli.Preview, error) {
	s, err := cli.FetchJSON[api.SKU](cmd, admin.Request{Method: http.MethodGet, Path: cli.SKUPath(args[0], "")})
	if err != nil {
		return cli.Preview{}, err
	}
	name := strings.TrimSpace(s.SKU + " " + api.NameIn(s.Metadata))
	if api.IsTracked(s.Tracked) {
		fmt.Fprintf(w, "SKU %s has %s on hand, including %d committed. "+
			"Its stock and policy will be deleted permanently.\n", name, wording.Count(s.OnHand, "unit"), s.Committed)
	} else {
		fmt.Fprintf(w, "SKU %s is not tracked. Its policy will be deleted permanently.\n", name)
	}
	if s.Committed > 0 {
		checkUnshippedUnits(cmd, args[0]).Show(w)
	}
	query := map[string]string{"since": api.TimeOf(s.AsOf.Time().AddDate(0, 0, -60)).String(), "step": "60"}
	h, err := cli.FetchJSON[api.History](cmd, admin.Request{Method: http.MethodGet, Path: cli.SKUPath(args[0], "/history"), Query: query})
	if err == nil && len(h.Data) > 0 {
		fmt.Fprintf(w, "The SKU was last requested about %s.\n", cli.FormatTimeAgo(h.Data[len(h.Data)-1].At, s.AsOf.Time()))
	} else {
		fmt.Fprintln(w, "No requests for the SKU are on record.")
	}
	if !s.Paused && (s.SaleEndsAt == 0 || s.SaleEndsAt > s.AsOf) {
		fmt.Fprintln(w, "The deletion will be rejected, because the SKU is not paused and its sale has not ended. Pause the SKU first.")
		return cli.Preview{Document: s}, nil
	}
	return cli.Preview{Phrase: "delete " + args[0], Document: s}, nil
}
