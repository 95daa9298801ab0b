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
  - All of its sold units are marked as shipped. --allow sold-units discards
    them, unless the SKU has a reported shipment or waiting pre-orders.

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
	cli.AddAllowFlag(cmd, api.ObjectionSoldUnits)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		_, err := cli.CallAPI(cmd, admin.Request{Method: http.MethodDelete, Path: cli.SKUPath(args[0], ""), Query: allowQuery(cmd)})
		return err
	}
	return cli.WithPreview(cmd, previewSKUDeletion)
}

// previewSKUDeletion is the cli.PreviewFunc of "stockade sku delete". It shows the SKU's stock and when the SKU
// was last requested.
func previewSKUDeletion(cmd *cobra.Command, w io.Writer, args []string) (cli.Preview, error) {
	s, err := cli.FetchJSON[api.SKU](cmd, admin.Request{Method: http.MethodGet, Path: cli.SKUPath(args[0], "")})
	if err != nil {
		return cli.Preview{}, err
	}
	dryRun, err := fetchBulkDryRun(cmd, &api.BulkRequest{SKUs: args, Delete: true}, "")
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
	query := map[string]string{"since": api.TimeOf(s.AsOf.Time().AddDate(0, 0, -60)).String(), "step": "60"}
	h, err := cli.FetchJSON[api.History](cmd, admin.Request{Method: http.MethodGet, Path: cli.SKUPath(args[0], "/history"), Query: query})
	if err == nil && len(h.Data) > 0 {
		fmt.Fprintf(w, "The SKU was last requested about %s.\n", cli.FormatTimeAgo(h.Data[len(h.Data)-1].At, s.AsOf.Time()))
	} else {
		fmt.Fprintln(w, "No requests for the SKU are on record.")
	}
	cli.ChangeWarning(dryRun.Warning).Show(w)
	if len(dryRun.Reasons) > 0 {
		fmt.Fprintf(w, "The deletion will be rejected: %s\n", cli.WithLocalTimes(dryRun.Reasons[0].Detail))
		return cli.Preview{Document: s}, nil
	}
	return cli.Preview{Phrase: "delete " + args[0], Document: s, Objections: dryRun.Objections}, nil
}
