package skucmd

import (
	"cmp"
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/client"
)

// This file has the commands that prepare a SKU for its next drop.

func newSKUResetBuyersCommand() *cobra.Command {
	var key string
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "reset-buyers SKU",
		Short: "Reset all buyers' usage of the per-buyer limit",
		Long: `Reset the counts of all buyers of a SKU to zero, for example before its next drop.
Earlier reservations and purchases no longer count toward the per-buyer limit, but
are otherwise unchanged. If the SKU is in a limit group, the reset covers the
whole group. It cannot be undone.

If the command times out, only some buyers may have been reset. To reset the
others, run it again with the --idempotency-key that the error message names.

On a terminal, the command shows the limit and asks for confirmation.

To reset one buyer, use "stockade sku buyer" with --reset.`,
		Example: "  stockade sku reset-buyers demo --dry-run",
		Args:    cobra.ExactArgs(1),
	})
	cli.AddIdempotencyKeyFlag(cmd, &key)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return cli.FetchAndPrint(cmd, admin.Request{
			Method: http.MethodDelete, Path: cli.SKUPath(args[0], "/buyers"),
			Header: map[string]string{"Idempotency-Key": cmp.Or(key, client.NewKey())},
		}, showResetBuyers)
	}
	return cli.WithPreview(cmd, previewBuyersReset)
}

// previewBuyersReset is the cli.PreviewFunc of "stockade sku reset-buyers".
func previewBuyersReset(cmd *cobra.Command, w io.Writer, args []string) (cli.Preview, error) {
	sku, err := cli.FetchJSON[api.SKU](cmd, admin.Request{Method: http.MethodGet, Path: cli.SKUPath(args[0], "")})
	if err != nil {
		return cli.Preview{}, err
	}
	fmt.Fprintf(w, "The counts of all buyers will be reset for %s.\n", formatLimitScope(sku.SKU, sku.LimitGroup))
	if sku.MaxPerBuyer == 0 {
		fmt.Fprintln(w, "The SKU has no per-buyer limit. If you set one later, earlier orders will not count toward it.")
	} else {
		fmt.Fprintf(w, "Every buyer can then buy up to %s again.\n", wording.Count(sku.MaxPerBuyer, "unit"))
	}
	return cli.Preview{Phrase: "reset " + args[0], Document: sku}, nil
}

// formatLimitScope names the SKUs that share the counts of their buyers.
func formatLimitScope(sku, limitGroup string) string {
	if limitGroup == "" {
		return "SKU " + sku
	}
	return "all SKUs in the limit group " + limitGroup
}

func showResetBuyers(w io.Writer, r *api.ResetBuyers) {
	fmt.Fprintf(w, "Reset the counts of all buyers for %s\n", formatLimitScope(r.SKU, r.LimitGroup))
	if len(r.PendingShards) > 0 {
		fmt.Fprintf(w, "The new counts are not yet in effect on %s. The reset is stored and completes automatically, "+
			"so do not repeat it.\n", api.ShardList(r.PendingShards))
	}
}

func newSKUClearWaitlistCommand() *cobra.Command {
	var key string
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "clear-waitlist SKU",
		Short: "Cancel all entries on a SKU's waitlist",
		Long: `Cancel all entries on the waitlist of a SKU, for example before its next drop. The
buyers lose their positions. Buyers who have already received an offer keep their
units. This cannot be undone.

If the command times out, some entries may remain. To cancel them, run it again
with the --idempotency-key that the error message names.

On a terminal, the command shows the number of entries and asks for confirmation.`,
		Example: "  stockade sku clear-waitlist demo --dry-run",
		Args:    cobra.ExactArgs(1),
	})
	cli.AddIdempotencyKeyFlag(cmd, &key)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return cli.FetchAndPrint(cmd, admin.Request{
			Method: http.MethodDelete, Path: cli.SKUPath(args[0], "/waitlist"),
			Header: map[string]string{"Idempotency-Key": cmp.Or(key, client.NewKey())},
		}, showClearedWaitlist)
	}
	return cli.WithPreview(cmd, previewWaitlistClearing)
}

// previewWaitlistClearing is the cli.PreviewFunc of "stockade sku clear-waitlist". It requires confirmation even
// for an empty waitlist, which buyers can join at any moment.
func previewWaitlistClearing(cmd *cobra.Command, w io.Writer, args []string) (cli.Preview, error) {
	sku, err := cli.FetchJSON[api.SKU](cmd, admin.Request{Method: http.MethodGet, Path: cli.SKUPath(args[0], "")})
	if err != nil {
		return cli.Preview{}, err
	}
	fmt.Fprintf(w, "The waitlist of SKU %s has %s. Clearing it cancels every entry, but no offers.\n",
		sku.SKU, formatWaitlistEntries(sku.Waiting))
	return cli.Preview{Phrase: "clear " + args[0], Document: sku}, nil
}

func formatWaitlistEntries(n int64) string {
	if n == 1 {
		return "1 entry"
	}
	return wording.Thousands(n) + " entries"
}

func showClearedWaitlist(w io.Writer, c *api.ClearedWaitlist) {
	fmt.Fprintf(w, "Canceled %s on the waitlist of SKU %s\n", formatWaitlistEntries(c.Canceled), c.SKU)
	if len(c.PendingShards) > 0 {
		fmt.Fprintf(w, "No response from %s. Entries there keep the status \"waiting\" until the shard is reachable, "+
			"and are then canceled automatically.\n", api.ShardList(c.PendingShards))
	}
}
