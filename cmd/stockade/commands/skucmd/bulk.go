package skucmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/client"
)

// addSKUSelectionFlags adds --prefix, --search and --filter to cmd. It returns a function that builds the
// corresponding query parameters.
func addSKUSelectionFlags(cmd *cobra.Command) func() map[string]string {
	prefix := cmd.Flags().String("prefix", "", "select SKUs that start with `TEXT`")
	search := cmd.Flags().String("search", "", "select SKUs whose SKU or product name contains all of these `WORDS`, ignoring case")
	filter := cmd.Flags().String("filter", "", "select SKUs that match all of these comma-separated `FILTERS`: paused, sold_out, low (the stock is at or below the low-stock threshold), shortfall (units for reservations, orders or safety stock are missing), opens (the sale opens later), ends (the sale has an end time), limited (has a per-buyer or per-reservation limit), tracked; add the prefix not_ to negate a filter")
	return func() map[string]string {
		return map[string]string{"prefix": *prefix, "search": *search, "filter": *filter}
	}
}

const skuBulkHelp = `Apply one change to many SKUs: pause them, resume them, adjust their stock, mark
their sold units as shipped, change their policy, or delete them.

Select the SKUs in one of these ways:

  - List them as arguments.
  - Use --prefix, --search and --filter, as for "stockade sku list".
  - Use --all.

An empty --prefix, --search or --filter is an error with --delete or --sold-before.
An empty policy flag resets its setting, as for "stockade sku set".

A negative --delta is rejected for a SKU that has too few available units. To
record a shortfall for such a SKU instead, pass --allow-negative.

If you report a --delta or a --sold-before late, pass --happened-at. Otherwise, an
inventory count that was taken in between already includes the units, and they apply
twice. A positive --delta needs that flag within seven days of a count.

--delete has the same conditions as "stockade sku delete", so pause the SKUs
first. It deletes the selected bundles before their components. It cannot be
undone.

If the cluster objects to the change for any SKU, the command changes nothing. If
the change is intended, pass the code of the objection with --allow.

The node completes the change even if you interrupt the command. The change is
recorded as one entry in the audit log. To revert it, use "stockade sku undo".

If the node fails, run the same command with the --idempotency-key that the
error message names. Any node then continues with the SKUs that were originally
selected.

On a terminal, the command shows how many SKUs are selected and asks for
confirmation.`

func newSKUBulkCommand() *cobra.Command {
	var body api.BulkRequest
	var key string
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "bulk [NAME...]",
		Short: "Apply one change to many SKUs",
		Long:  skuBulkHelp,
		Example: `  stockade sku bulk --search sneaker --sale-starts-at 2026-11-27T20:00:00Z
  stockade sku bulk --search sneaker --filter opens --draw-seconds 60
  stockade sku bulk --filter not_limited --max-per-buyer 2
  stockade sku bulk --prefix TEE- --pause
  stockade sku bulk --prefix TEE- --filter paused --delete`,
		Args: cobra.ArbitraryArgs,
	})
	f, selection := cmd.Flags(), addSKUSelectionFlags(cmd)
	f.BoolVar(&body.All, "all", false, "select all SKUs")
	pause := f.Bool("pause", false, "pause sales of the selected SKUs")
	resume := f.Bool("resume", false, "resume sales of the selected SKUs")
	f.Int64Var(&body.Delta, "delta", 0, "`UNITS` to add to each SKU; a negative number removes units")
	f.BoolVar(&body.AllowNegative, "allow-negative", false, allowNegativeUsage)
	cli.AddTimeFlag(cmd, &body.SoldBefore, "sold-before", "mark all units sold before this time as shipped; this cannot be undone")
	cli.AddMovementTimeFlag(cmd, &body.HappenedAt, "happened-at", "when the units of --delta arrived or were lost, or when those of --sold-before left (default: now)")
	f.BoolVar(&body.Delete, "delete", false, "delete the selected SKUs; this cannot be undone")
	f.StringVar(&body.Reference, "reference", "", "`TEXT` that explains the change")
	dryRun := f.Bool("dry-run", false, "show the selected SKUs, and any warnings and objections, without changing anything")
	yes := cli.AddYesFlag(cmd)
	addListRejectedFlag(cmd)
	cli.AddAllowFlag(cmd, append([]string{api.ObjectionInterruptedDraw, api.ObjectionSoldUnits, api.ObjectionMayBeCounted}, policyObjections...)...)
	cli.MarkFlagsDestructive(cli.MarkDestructive(cmd), "all", "pause", "sold-before", "allow-negative", "delete")
	cli.AddIdempotencyKeyFlag(cmd, &key)
	cli.AcceptEmpty(cmd, "reference")
	policy := newPolicyFlags(cmd)
	cli.MarkEmptyAsReset(policy.FlagSet)
	for _, perSKUFlag := range []string{"components", "metadata", "if-match"} {
		_ = f.MarkHidden(perSKUFlag) // A command without the flag lists nothing.
	}
	cmd.MarkFlagsMutuallyExclusive("pause", "resume")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		rules, header, err := policy.buildRequest(cmd)
		if err != nil {
			return err
		}
		if len(rules) > 0 {
			body.Rules, _ = json.Marshal(rules) // This cannot fail, because each value is valid JSON.
		}
		if *pause || *resume {
			body.Paused = pause
		}
		selector := selection()
		for name, text := range selector {
			if text != "" && strings.TrimSpace(text) == "" {
				return cli.UsageErrorf(cmd, "--%s is empty except for spaces, and would not narrow the selection: pass a value, or omit the flag", name)
			}
		}
		body.Prefix = selector["prefix"]
		body.Search = selector["search"]
		body.Filter = selector["filter"]
		key = cmp.Or(key, client.NewKey())
		if len(args) > 0 {
			body.SKUs = args
		}
		if body.AllowNegative && body.Delta >= 0 {
			return cli.UsageErrorf(cmd, "--allow-negative requires a negative --delta")
		}
		if body.HappenedAt != 0 && body.Delta == 0 && body.SoldBefore == 0 {
			return cli.UsageErrorf(cmd, "--happened-at requires --delta or --sold-before")
		}
		if body.Validate() != nil || len(header) > 0 {
			return cli.UsageErrorf(cmd, "invalid bulk change: select SKUs in exactly one way (by name, with --all, or with --prefix, --search and --filter), and pass exactly one kind of change (--pause, --resume, --delta, --sold-before, --delete, or policy flags)")
		}
		hasPreview := *dryRun || !*yes && cli.IsTerminal(cmd.InOrStdin())
		if hasPreview {
			if err := previewAndConfirmBulkSelection(cmd, &body, key, *dryRun); err != nil || *dryRun {
				return err
			}
		}
		if body.SoldBefore != 0 && !cmd.Flags().Changed("idempotency-key") {
			now, err := cli.ServerTime(cmd)
			if err != nil {
				return err
			}
			if body.SoldBefore <= api.TimeOf(now) {
				key = "" // Repeating the change is harmless, and "now" would be a different request under the same key.
			}
		}
		return runBulkChange(cmd, &body, key, hasPreview)
	}
	return cmd
}

// runBulkChange applies a bulk change. hasPreview says that the user has already seen the warnings of a dry run.
func runBulkChange(cmd *cobra.Command, body *api.BulkRequest, key string, hasPreview bool) error {
	show := func(w io.Writer, r *api.BulkResult) {
		cli.ShowBulkResult(w, r, body)
		if body.Paused != nil && !*body.Paused {
			cli.ShowIfSalesStopped(cmd, w)
		}
	}
	outcome, err := runBulkJob(cmd, "/v1/bulk", body, key, show)
	err = outcome.ReplayWarning(cmd).Report(cmd, err)
	if !hasPreview {
		err = cli.ChangeWarning(outcome.Warning).Report(cmd, err)
	}
	return warnIfPauseFailed(body, err)
}

// warnIfPauseFailed makes the error of a bulk pause say that sales may continue, unless the result already names the
// SKUs to correct. It returns other errors unchanged.
func warnIfPauseFailed(body *api.BulkRequest, err error) error {
	_, isCompleted := errors.AsType[rejectedSKUsError](err)
	if body.Paused != nil && *body.Paused && !isCompleted {
		return cli.WarnIfStopFailed(err)
	}
	return err
}

// previewAndConfirmBulkSelection shows which SKUs a bulk change selects. Unless this is a dry run, it then asks for
// confirmation and sets body.Expect, so that the change is rejected if the number of selected SKUs changes. An objection
// is an error in both cases.
func previewAndConfirmBulkSelection(cmd *cobra.Command, body *api.BulkRequest, key string, dryRun bool) error {
	selected, err := fetchBulkDryRun(cmd, body, key)
	if err != nil {
		return warnIfPauseFailed(body, err)
	}
	show := func(w io.Writer, r *api.BulkResult) {
		fmt.Fprintf(w, "%s selected: %s%s\n", wording.Count(r.Total, "SKU"), strings.Join(r.SKUs, ", "), strings.Repeat(", …", min(1, r.Total-len(r.SKUs))))
		if body.Delete {
			fmt.Fprintln(w, "Deleting a SKU discards its stock, and cannot be undone.")
		}
		cli.ShowEffectOfCounts(w, r, body.HappenedAt)
		cli.ShowWaitlistEntries(w, r)
		cli.ShowShortfall(w, r, "This change would leave")
		showShipments(w, r.Shipments)
		if r.Refused > 0 {
			fmt.Fprintf(w, "%s would be rejected.\n", wording.Count(r.Refused, "SKU"))
		}
		cli.ShowBulkProblems(w, r)
		cli.WarningOfBulkResult(r).Show(w)
	}
	if dryRun {
		if err := cli.PrintDocument(cmd, selected, show); err != nil {
			return err
		}
		return cli.ObjectionsError(cmd, selected.Objections)
	}
	table := tabwriter.NewWriter(cmd.ErrOrStderr(), 0, 0, 2, ' ', 0)
	show(table, selected)
	if err := table.Flush(); err != nil {
		return err
	}
	if err := cli.ObjectionsError(cmd, selected.Objections); err != nil {
		return err
	}
	if !cli.PromptForPhrase(cmd, cmd.ErrOrStderr(), "yes") {
		return errors.New("canceled: no SKUs were changed")
	}
	body.Expect = new(int64(selected.Total))
	return nil
}

// fetchBulkDryRun returns the dry run of a bulk change. key may be empty.
func fetchBulkDryRun(cmd *cobra.Command, body *api.BulkRequest, key string) (*api.BulkResult, error) {
	return cli.FetchJSON[api.BulkResult](cmd, admin.Request{
		Method: http.MethodPost,
		Path:   "/v1/bulk",
		Query:  map[string]string{"dry_run": "1", "list_rejected": listRejectedParameter(cmd), "allow": cli.Allowed(cmd)},
		Header: map[string]string{"Idempotency-Key": key},
		Body:   body,
	})
}

func addListRejectedFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("list-rejected", false, "list every rejected SKU with its reason")
}

// listRejectedParameter returns the value of the query parameter list_rejected.
func listRejectedParameter(cmd *cobra.Command) string {
	if list, _ := cmd.Flags().GetBool("list-rejected"); list { // The flag exists.
		return "1"
	}
	return ""
}
