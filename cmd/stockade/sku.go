package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/router/client"
)

func newSKUCommand() *cobra.Command {
	group := &cobra.Command{
		Use:     "sku",
		Short:   "Create, look at and change stock",
		GroupID: "use",
		Long: `Create, look at and change stock through the administration API of a running
node (--ops-url or STOCKADE_OPS_URL). With --json answers are printed unchanged,
and errors as problem documents, one line each, on standard error.`,
		Example: `  stockade sku put demo --on-hand 1000 --max-per-buyer 2
  stockade sku set demo --max-per-buyer 4
  stockade sku get demo
  stockade sku availability demo --strong
  stockade sku restock demo 500 --reference delivery-4711
  stockade sku audit demo --json
  stockade sku import inventory.xlsx --dry-run`,
	}
	group.AddCommand(
		newSKUPutCommand(), newSKUSetCommand(), newSKUGetCommand(), newSKUListCommand(), newSKUAvailabilityCommand(),
		newSKURestockCommand(), newSKUAdjustCommand(), newSKUMoveCommand(), newSKUCountCommand(), newSKUShipCommand(), newSKUPreordersCommand(),
		newSKUPauseCommand("pause", "Stop selling a SKU", `Stop selling a SKU, and say since when no shard sells it. Open reservations
can still be confirmed, canceled and extended.`),
		newSKUPauseCommand("resume", "Sell a paused SKU again", `Sell a paused SKU again, and say since when all shards do.`),
		newSKUBuyerCommand(), newSKUAuditCommand(), newSKUHistoryCommand(), newSKUDeleteCommand(), newSKUBulkCommand(), newSKUUndoCommand(),
		newSKUImportCommand(), newSKUExportCommand(),
	)
	for _, cmd := range group.Commands() {
		if strings.Contains(cmd.Use, " SKU") { // the first argument
			cmd.ValidArgsFunction = completeSKU
		}
	}
	return group
}

func skuPath(sku string, more string) string { return "/v1/skus/" + api.SKUSegment(sku) + more }

func newSKUGetCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{
		Use:        "get SKU",
		SuggestFor: []string{"show", "describe"},
		Short:      "Show a SKU's policy and where its units are",
		Args:       cobra.ExactArgs(1),
	})
	query := reading(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return ask(cmd, admin.Request{Method: http.MethodGet, Path: skuPath(args[0], ""), Query: query()}, showSKU)
	}
	return cmd
}

func newSKUAvailabilityCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{
		Use:   "availability SKU",
		Short: "Show whether a SKU can be bought",
		Long: `Show whether a SKU can be bought, and how many units. With --strong every shard is
asked, and the answer shows its evidence: "sold out" then means that there are no
units in any bucket or message between shards, and no request waits, after as many
commands as APPLIED says.`,
		Args: cobra.ExactArgs(1),
	})
	query := reading(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return ask(cmd, admin.Request{Method: http.MethodGet, Path: skuPath(args[0], "/availability"), Query: query()}, showAvailability)
	}
	return cmd
}

// reading gives a command --strong, and returns the query of its request by that.
func reading(cmd *cobra.Command) func() map[string]string {
	strong := cmd.Flags().Bool("strong", false, "ask the shards' leaders, to see everything answered so far")
	return func() map[string]string {
		if *strong {
			return map[string]string{"consistency": "strong"}
		}
		return nil
	}
}

func newSKURestockCommand() *cobra.Command {
	var body api.RestockRequest
	var key string
	cmd := withAPI(&cobra.Command{
		Use:   "restock SKU UNITS",
		Short: "Add units to a SKU",
		Args:  cobra.ExactArgs(2),
	})
	cmd.Flags().StringVar(&body.Reference, "reference", "", "`TEXT` kept with the deposit")
	addMomentFlag(cmd, &body.HappenedAt, "happened-at", "when it happened, as in RFC 3339 (default: now)")
	addKeyFlag(cmd, &key)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if body.Quantity, err = strconv.ParseInt(args[1], 10, 64); err != nil {
			return usagef(cmd, "UNITS is %q: it must be a whole number", args[1])
		}
		return ask(cmd, admin.Request{
			Method: http.MethodPost, Path: skuPath(args[0], "/restock"),
			Header: map[string]string{"Idempotency-Key": cmp.Or(key, client.NewKey())}, Body: body,
		}, showSKU)
	}
	return cmd
}

func newSKUAdjustCommand() *cobra.Command {
	var body api.AdjustRequest
	var key string
	cmd := withAPI(&cobra.Command{
		Use:     "adjust SKU --delta UNITS --reason TEXT",
		Short:   "Correct a SKU's count, up or down",
		Example: "  stockade sku adjust demo --delta -3 --reason \"broken in transport\"",
		Args:    cobra.ExactArgs(1),
	})
	cmd.Flags().Int64Var(&body.Delta, "delta", 0, "`UNITS` to add, or with a minus to take away")
	cmd.Flags().StringVar(&body.Reason, "reason", "", "`TEXT` that says why")
	addMomentFlag(cmd, &body.HappenedAt, "happened-at", "when it happened, as in RFC 3339 (default: now)")
	addKeyFlag(cmd, &key)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if body.Delta == 0 || body.Reason == "" {
			return usagef(cmd, "--delta and --reason are needed")
		}
		return ask(cmd, admin.Request{
			Method: http.MethodPost, Path: skuPath(args[0], "/adjust"),
			Header: map[string]string{"Idempotency-Key": cmp.Or(key, client.NewKey())}, Body: body,
		}, showSKU)
	}
	return cmd
}

func newSKUMoveCommand() *cobra.Command {
	var body api.MoveRequest
	var key string
	cmd := withAPI(&cobra.Command{
		Use:     "move SKU UNITS --to-sku SKU",
		Short:   "Put units aside for another SKU, also until a time",
		Example: "  stockade sku move lamp 20 --to-sku partner --back-at 2026-11-27T18:00:00+01:00",
		Args:    cobra.ExactArgs(2),
	})
	cmd.Flags().StringVar(&body.ToSKU, "to-sku", "", "the `SKU` that gets them")
	addMomentFlag(cmd, &body.BackAt, "back-at", "when those that are not sold go back, as in RFC 3339")
	addKeyFlag(cmd, &key)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if body.Quantity, err = strconv.ParseInt(args[1], 10, 64); err != nil {
			return usagef(cmd, "UNITS is %q: it must be a whole number", args[1])
		}
		if body.ToSKU == "" {
			return usagef(cmd, "--to-sku is needed")
		}
		return ask(cmd, admin.Request{
			Method: http.MethodPost, Path: skuPath(args[0], "/move"),
			Header: map[string]string{"Idempotency-Key": cmp.Or(key, client.NewKey())}, Body: body,
		}, showSKU)
	}
	return cmd
}

func newSKUCountCommand() *cobra.Command {
	var body api.CountRequest
	var key string
	cmd := withAPI(&cobra.Command{
		Use:   "count SKU UNITS",
		Short: "Bring in how many units were counted",
		Long: `Bring in how many units of a SKU are in the house, also those that are sold and not
shipped yet. Units may have come and gone since they were counted: say when that was
with --counted-at. When fewer are there than are held and sold, the SKU is short of
the rest, and what comes in pays that first.`,
		Example: "  stockade sku count demo 97 --counted-at 2026-11-27T20:00:00+01:00",
		Args:    cobra.ExactArgs(2),
	})
	addMomentFlag(cmd, &body.CountedAt, "counted-at", "when they were counted, as in RFC 3339 and up to three days ago (default: now)")
	cmd.Flags().Int64Var(&body.Booked, "booked", 0, "instead, the SKU's booked `UNITS` when it was counted")
	cmd.Flags().StringVar(&body.Reason, "reason", "", "`TEXT` kept with the count")
	addKeyFlag(cmd, &key)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if body.Counted, err = strconv.ParseInt(args[1], 10, 64); err != nil {
			return usagef(cmd, "UNITS is %q: it must be a whole number", args[1])
		}
		if !cmd.Flags().Changed("booked") && body.CountedAt == 0 {
			var now api.SKU
			text, err := fetch(cmd, admin.Request{Method: http.MethodGet, Path: skuPath(args[0], ""), Query: map[string]string{"consistency": "strong"}})
			if err == nil {
				err = decode(text, &now)
			}
			if err != nil {
				return err
			}
			var cluster api.Cluster
			if text, err = fetch(cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"}); err == nil {
				err = decode(text, &cluster)
			}
			if err != nil {
				return err
			}
			if body.Booked = now.Booked; cluster.Format >= int(format.Facts) { // by the cluster's clock, and not by this machine's
				body.Booked, body.CountedAt = 0, now.AsOf
			}
		}
		return ask(cmd, admin.Request{
			Method: http.MethodPost, Path: skuPath(args[0], "/count"),
			Header: map[string]string{"Idempotency-Key": cmp.Or(key, client.NewKey())}, Body: body,
		}, showSKU)
	}
	return cmd
}

func newSKUShipCommand() *cobra.Command {
	var body api.ShipSKURequest
	cmd := withAPI(&cobra.Command{
		Use:   "ship SKU --sold-before TIME",
		Short: "Tell that everything sold before a time has left the house",
		Long: `Tell that everything that was sold of a SKU before a time has left the house, so
that it is no longer on hand. For shops that don't tell of each parcel.`,
		Example: "  stockade sku ship demo --sold-before 2026-11-27T18:00:00+01:00",
		Args:    cobra.ExactArgs(1),
	})
	addMomentFlag(cmd, &body.SoldBefore, "sold-before", "as in RFC 3339, or now")
	addMomentFlag(cmd, &body.HappenedAt, "happened-at", "when the rest left, as in RFC 3339 (default: now)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if body.SoldBefore == 0 {
			return usagef(cmd, "--sold-before is needed: a time such as 2026-11-27T18:00:00+01:00, or now")
		}
		return ask(cmd, admin.Request{Method: http.MethodPost, Path: skuPath(args[0], "/ship"), Body: body}, showSKU)
	}
	return cmd
}

func addKeyFlag(cmd *cobra.Command, key *string) {
	cmd.Flags().StringVar(key, "idempotency-key", "", "`KEY` that makes the command repeatable (default: a new one)")
}

func newSKUPauseCommand(verb, short, long string) *cobra.Command {
	cmd := withAPI(&cobra.Command{
		Use: verb + " SKU", Short: short, Args: cobra.ExactArgs(1),
		Long: long + `
A shard that does not answer in time is named: the change is stored anyway, and
the shard applies it as soon as it can be reached. Repeat the command to check.`,
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return ask(cmd, admin.Request{Method: http.MethodPost, Path: skuPath(args[0], "/"+verb)}, showSKU)
	}
	return cmd
}

func newSKUDeleteCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{
		Use:   "delete SKU",
		Short: "Delete a SKU that is not on sale",
		Long: `Delete a SKU whose sale is paused or over, of which nobody holds any units, and
which is no component of another one. What is left of it is no longer on hand.
If you tell of shipments, sold units must have left. They can still be returned.

On a terminal the command says what it has and when it was asked for, and asks.`,
		Args: cobra.ExactArgs(1),
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		_, err := fetch(cmd, admin.Request{Method: http.MethodDelete, Path: skuPath(args[0], "")})
		return err
	}
	return afterQuestion(cmd, tellDeletion)
}

func tellDeletion(cmd *cobra.Command, w io.Writer, args []string) (words string, err error) {
	s, err := answerTo[api.SKU](cmd, admin.Request{Method: http.MethodGet, Path: skuPath(args[0], "")})
	if err != nil {
		return "", err
	}
	fmt.Fprintf(w, "SKU %s has %s units on hand, of which %s are sold. Its stock and its rules go for good.\n", strings.TrimSpace(s.SKU+" "+api.NameIn(s.Metadata)), grouped(s.OnHand), grouped(s.Committed))
	since := map[string]string{"since": api.TimeOf(time.Now().AddDate(0, 0, -60)).String(), "step": "60"}
	if h, err := answerTo[api.History](cmd, admin.Request{Method: http.MethodGet, Path: skuPath(args[0], "/history"), Query: since}); err == nil && len(h.Data) > 0 {
		fmt.Fprintf(w, "It was last asked for about %s.\n", howLongAgo(h.Data[len(h.Data)-1].At))
	} else {
		fmt.Fprintln(w, "No request for it is known.")
	}
	if !s.Paused && (s.SaleEndsAt == 0 || s.SaleEndsAt > s.AsOf) {
		fmt.Fprintln(w, "It is on sale, so this will be refused: pause it first.")
		return "", nil
	}
	return "delete " + args[0], nil
}

func newSKUBuyerCommand() *cobra.Command {
	var reset bool
	cmd := withAPI(&cobra.Command{
		Use:   "buyer SKU BUYER",
		Short: "Show how many units count against a buyer's limit",
		Long: `Show how many units count against a buyer's limit: those the buyer holds, or has
bought and not returned. --reset starts the count again at zero.`,
		Args: cobra.ExactArgs(2),
	})
	cmd.Flags().BoolVar(&reset, "reset", false, "start the count again at zero")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		path := skuPath(args[0], "/buyers/"+url.PathEscape(args[1]))
		if reset {
			if _, err := fetch(cmd, admin.Request{Method: http.MethodDelete, Path: path}); err != nil {
				return err
			}
		}
		return ask(cmd, admin.Request{Method: http.MethodGet, Path: path}, showBuyer)
	}
	return cmd
}

func newSKUAuditCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{
		Use:   "audit SKU",
		Short: "Prove that every unit of a SKU is accounted for",
		Long: `Ask every shard for what it holds, sold and exchanged, and check that the units add
up. Exit code 1 when they do not.`,
		Args: cobra.ExactArgs(1),
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		body, err := fetch(cmd, admin.Request{Method: http.MethodGet, Path: skuPath(args[0], "/audit")})
		if err == nil {
			err = printAnswer(cmd, body, showAudit)
		}
		var audit api.Audit
		if err == nil {
			err = decode(body, &audit)
		}
		if err == nil && !audit.Balanced {
			err = fmt.Errorf("the units of %s do not add up: %s: stop selling it, keep the data directories, and report this", audit.SKU, strings.Join(audit.Problems, "; "))
		}
		return err
	}
	return cmd
}

// listPage is how many SKUs `sku list` requests at once: the API's maximum.
const listPage = 1000

// listTimeout is longer than usual: each SKU of a page is asked of all shards.
const listTimeout = 10 * time.Second

func newSKUListCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{
		Use:   "list",
		Short: "List the SKUs",
		Long: `List the SKUs by name, with the units for sale on all shards together and all
that are in the house. With --json every SKU is one line of JSON, printed as soon as
it is known.`,
	})
	selection := selectionFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		query := selection()
		query["limit"], query["with"] = strconv.Itoa(listPage), "available"
		return listAll(cmd, "/v1/skus", query, showSKUs)
	}
	return cmd
}

// listAll shows all pages of a list. As JSON each row is printed as soon as it is known.
func listAll[T any](cmd *cobra.Command, path string, query map[string]string, show func(io.Writer, []T)) error {
	client, err := clientFor(cmd)
	if err != nil {
		return err
	}
	header := map[string]string{"X-Timeout-Ms": strconv.FormatInt(listTimeout.Milliseconds(), 10)}
	var all []T
	for more := true; more; {
		body, err := client.Do(cmd.Context(), admin.Request{Method: http.MethodGet, Path: path, Query: query, Header: header})
		if err != nil {
			return translate(cmd, "", err)
		}
		var page struct {
			Data       []T    `json:"data"`
			NextCursor string `json:"next_cursor"`
		}
		if err := decode(body, &page); err != nil {
			return err
		}
		for _, row := range page.Data {
			if !wantsJSON(cmd) {
				all = append(all, row)
			} else if err := output(cmd, row, nil); err != nil {
				return err
			}
		}
		if more = page.NextCursor != ""; more && page.NextCursor == query["cursor"] {
			return fmt.Errorf("the server gave the same page twice, with the cursor %q: report it", page.NextCursor)
		}
		query["cursor"] = page.NextCursor
	}
	if wantsJSON(cmd) {
		return nil
	}
	return output(cmd, all, show)
}

const (
	// completeTimeout bounds how long the shell waits after Tab.
	completeTimeout = 500 * time.Millisecond
	// completeMost limits the SKUs offered: nobody reads more at a glance, and
	// typing another letter narrows them down.
	completeMost = 50
)

// completeSKU completes the first argument with SKUs from the node that the
// command would call. It offers nothing if that does not answer.
func completeSKU(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	client, err := clientFor(cmd)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), completeTimeout)
	defer cancel()
	body, err := client.Do(ctx, admin.Request{
		Method: http.MethodGet, Path: "/v1/skus", Query: map[string]string{"limit": strconv.Itoa(completeMost), "prefix": typed},
	})
	var page api.SKUPage
	if err != nil || json.Unmarshal(body, &page) != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	names := make([]cobra.Completion, len(page.Data))
	for i := range page.Data {
		names[i] = page.Data[i].SKU
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
