package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
	"stockade/router/client"
)

// selectionFlags adds the flags that select SKUs, and returns the query of a request by them.
func selectionFlags(cmd *cobra.Command) func() map[string]string {
	prefix := cmd.Flags().String("prefix", "", "only SKUs that begin with this `TEXT`")
	search := cmd.Flags().String("search", "", "only those that have all these `WORDS` somewhere in the SKU or its name, in any case")
	filter := cmd.Flags().String("filter", "", "only those that are all of these: `paused,sold_out,opens,ends,limited`, each also with not_")
	return func() map[string]string {
		return map[string]string{"prefix": *prefix, "search": *search, "filter": *filter}
	}
}

func newSKUBulkCommand() *cobra.Command {
	var body api.BulkRequest
	var key string
	cmd := withAPI(&cobra.Command{
		Use:   "bulk [NAME...]",
		Short: "Pause, resume, restock or change the rules of many SKUs",
		Long: `Do one thing with the SKUs that are named, or that --prefix, --search and --filter
select as for "stockade sku list", or with --all. The node finishes it even if the
command is ended. It is one line in the diary; "stockade sku undo" takes it back.

On a terminal the command shows how many are selected, and asks.`,
		Example: `  stockade sku bulk --search sneaker --sale-starts-at 2026-11-27T20:00:00+01:00
  stockade sku bulk --filter not_limited --max-per-buyer 2
  stockade sku bulk --prefix TEE- --pause`,
		Args: cobra.ArbitraryArgs,
	})
	f, selection := cmd.Flags(), selectionFlags(cmd)
	f.BoolVar(&body.All, "all", false, "all SKUs")
	pause, resume := f.Bool("pause", false, "stop selling them"), f.Bool("resume", false, "sell them again")
	f.Int64Var(&body.Delta, "delta", 0, "`UNITS` that came in for each, or with a minus that are gone")
	addMomentFlag(cmd, &body.SoldBefore, "sold-before", "all that was sold before has left the house; this can't be undone")
	f.StringVar(&body.Reference, "reference", "", "`TEXT` that says why")
	dry, yes := f.Bool("dry-run", false, "say which SKUs are selected, and change nothing"), f.Bool("yes", false, "don't ask")
	addKeyFlag(cmd, &key)
	policy := newPolicyFlags(cmd)
	for _, own := range []string{"components", "metadata", "if-match"} {
		_ = f.MarkHidden(own) // it exists
	}
	cmd.MarkFlagsMutuallyExclusive("pause", "resume")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		rules, header, err := policy.request(cmd)
		if err != nil {
			return err
		}
		if len(rules) > 0 {
			body.Rules, _ = json.Marshal(rules) // each is JSON
		}
		if *pause || *resume {
			body.Paused = pause
		}
		by := selection()
		body.Prefix, body.Search, body.Filter, key = by["prefix"], by["search"], by["filter"], cmp.Or(key, client.NewKey())
		if len(args) > 0 {
			body.SKUs = args
		}
		if body.Validate() != nil || len(header) > 0 {
			return usagef(cmd, "select SKUs in one way (names, --all, or --prefix, --search and --filter), and give one of --pause, --resume, --delta, --sold-before, or rules")
		}
		if *dry || !*yes && isTerminal(cmd.InOrStdin()) {
			if err := lookFirst(cmd, &body, *dry); err != nil || *dry {
				return err
			}
		}
		return follow(cmd, "/v1/bulk", &body, key)
	}
	return cmd
}

// lookFirst shows the selection, and unless that is all asks whether to go on: with so many SKUs, and no others.
func lookFirst(cmd *cobra.Command, body *api.BulkRequest, only bool) error {
	text, err := fetch(cmd, admin.Request{Method: http.MethodPost, Path: "/v1/bulk", Query: map[string]string{"dry_run": "1"}, Header: map[string]string{"Idempotency-Key": "look"}, Body: body})
	var selected api.BulkResult
	if err = cmp.Or(err, decode(text, &selected)); err != nil {
		return err
	}
	show := func(w io.Writer, r *api.BulkResult) {
		fmt.Fprintf(w, "%d SKUs are selected: %s%s\n", r.Total, strings.Join(r.SKUs, ", "), strings.Repeat(", …", min(1, r.Total-len(r.SKUs))))
	}
	if only {
		return output(cmd, &selected, show)
	}
	if show(cmd.ErrOrStderr(), &selected); !typed(cmd, cmd.ErrOrStderr(), "yes") {
		return errors.New("nothing was done")
	}
	body.Expect = new(int64(selected.Total))
	return nil
}

func newSKUUndoCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{
		Use:   "undo ID",
		Short: "Take back a change of many SKUs",
		Long: `Take back what "stockade sku bulk", or the console, has done within 60 days. The
command and the diary have its ID. What has happened since stands: a change of the
same rules, any change after a pause, a count, units that buyers have. What was
taken back once is left alone when it is repeated.`,
		Args: cobra.ExactArgs(1),
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return follow(cmd, "/v1/bulk/undo", api.UndoRequest{ID: args[0]}, "")
	}
	return cmd
}

// follow sends a change of many SKUs, and shows how far it is.
func follow(cmd *cobra.Command, path string, body any, key string) error {
	client, err := clientFor(cmd)
	if err != nil {
		return err
	}
	answer, err := client.Stream(cmd.Context(), admin.Request{Method: http.MethodPost, Path: path, Header: map[string]string{"Accept": "application/x-ndjson", "Idempotency-Key": key}, Body: body})
	if err != nil {
		return translate(cmd, "", err)
	}
	defer func() { _ = answer.Close() }()
	var r api.BulkResult
	for lines := json.NewDecoder(answer); !r.Done; {
		if err := lines.Decode(&r); err != nil {
			return fmt.Errorf("the answer ended early (%w). The node goes on if it lives; to do the rest otherwise, repeat the command%s", err, strings.Repeat(" with --idempotency-key "+key, min(1, len(key))))
		}
		if done := r.Changed + r.Same + r.Refused; done > 0 && done < r.Total {
			fmt.Fprintf(cmd.ErrOrStderr(), "%d of %d SKUs\n", done, r.Total)
		}
	}
	if err := output(cmd, &r, showBulk); err != nil || r.Refused == 0 {
		return err
	}
	return fmt.Errorf("refused: %d of %d SKUs", r.Refused, r.Total)
}

// showBulk prints what became of the SKUs.
func showBulk(w io.Writer, r *api.BulkResult) {
	if r.Total == 0 {
		fmt.Fprintln(w, "No SKU is like that, so nothing was done")
		return
	}
	fmt.Fprintf(w, "%d of %d SKUs changed, %d were like that already, %d refused\n", r.Changed, r.Total, r.Same, r.Refused)
	for _, why := range r.Reasons {
		fmt.Fprintf(w, "%d like %s: %s\n", why.Count, why.SKU, withCommands(why.Detail))
	}
	if r.PendingShards != nil {
		fmt.Fprintf(w, "No answer from %s, where it holds as soon as that can be reached\n", api.ShardList(r.PendingShards))
	}
	if r.ID != "" && r.Changed > 0 {
		fmt.Fprintf(w, "To take it back: stockade sku undo %s\n", r.ID)
	}
}
