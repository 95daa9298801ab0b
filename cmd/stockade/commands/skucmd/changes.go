package skucmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/router/api"
	"stockade/router/httpapi/audittext"
)

// maxShownValueLength is the length above which the list of changes omits a value, such as metadata.
const maxShownValueLength = 80

func newSKUChangesCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:        "changes SKU",
		SuggestFor: []string{"log", "diary"},
		Short:      "List who changed a SKU, and how",
		Long: `List the changes to a SKU from the audit log of the last 60 days, newest first.
The list includes imports, bulk changes and undos, unless they rejected the SKU
or left it unchanged. For sales, use "stockade sku history". The audit log is not
restored from backups.

CHANGE shows the SKU's old and new values, where they are known. DETAIL describes
the whole request, such as how many SKUs it changed and rejected. With --json,
the command prints one line of JSON per change, which includes all settings of a
created or deleted SKU.`,
		Example: "  stockade sku changes sneaker",
		Args:    cobra.ExactArgs(1),
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		query := map[string]string{"sku": args[0], "limit": strconv.Itoa(cli.ListPageSize)}
		var all api.Notes
		err := cli.FetchAllPages(cmd, "/v1/diary", query, func(page *api.Notes) (*string, error) {
			all.Data = append(all.Data, page.Data...)
			all.Silent = append(all.Silent, page.Silent...)
			return page.NextCursor, nil
		})
		if err != nil {
			return err
		}
		err = cli.PrintList(cmd, all.Data, func(w io.Writer, entries []api.Note) { showSKUChanges(w, args[0], entries) })
		if silent := slices.Compact(slices.Sorted(slices.Values(all.Silent))); len(silent) > 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "No response from %s. The list may be incomplete.\n", strings.Join(silent, ", "))
		}
		return err
	}
	return cmd
}

// showSKUChanges prints the audit log entries of a SKU with local times.
func showSKUChanges(w io.Writer, sku string, entries []api.Note) {
	if len(entries) == 0 {
		fmt.Fprintf(w, "No changes to %s are recorded. SKU names are case-sensitive.\n", sku)
		fmt.Fprintln(w, "The audit log covers up to 60 days, and is not restored from backups.")
	} else {
		fmt.Fprintln(w, "TIME\tACTOR\tOPERATION\tCHANGE\tDETAIL")
	}
	for i := range entries {
		entry := &entries[i]
		at := entry.At.Time().Local().Format(time.DateTime)
		detail := shorten(audittext.RequestDetail(entry)).String()
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", at, entry.Who, audittext.Operation(entry),
			formatSKUChange(sku, entry), cmp.Or(detail, "-"))
	}
}

// formatSKUChange describes what an entry has changed for a SKU, such as "on_hand 5 → 4".
func formatSKUChange(sku string, entry *api.Note) string {
	source := entry.Target["sku"]
	bulkEffect := audittext.BulkEffect(entry)
	switch {
	case entry.Unknown:
		return "timed out, so the outcome is unknown"
	case entry.SKUUncertain:
		return "may not concern this SKU"
	case entry.Replayed:
		return "replay, already applied"
	case source != "" && source != sku: // The values of a move are those of its source.
		return "received units from " + source
	case audittext.IsCreation(entry):
		return "created" + formatStockOfState(entry.After)
	case entry.Operation == "delete_sku":
		return "deleted" + formatStockOfState(entry.Before)
	case bulkEffect != "":
		return bulkEffect
	}
	before := shortFields(entry.Before)
	after := shortFields(entry.After)
	for name, value := range before {
		if newValue, ok := after[name]; ok {
			after[name] = value + " → " + newValue
		} else {
			after[name] = value + " → none"
		}
	}
	delete(after, "version")
	if audittext.IsImportUndo(entry) {
		return strings.TrimSuffix("import undone: "+after.String(), ": ")
	}
	if undone, isUndo := shortFields(entry.Detail)["undo"]; isUndo && len(after) == 0 {
		return "reverted the change " + undone // The detail shows the action of that change, not its opposite.
	}
	return cmp.Or(after.String(), "-")
}

// formatStockOfState returns a phrase such as " with on_hand 5" for the complete state of a SKU, whose other fields
// would make the table too wide. It returns "" if the state is missing or the SKU has no stock of its own.
func formatStockOfState(state json.RawMessage) string {
	fields := shortFields(state)
	if fields["on_hand"] == "" || fields["tracked"] == "false" || fields["components"] != "" {
		return ""
	}
	return " with on_hand " + fields["on_hand"]
}

// shortFields returns the shortened fields of a JSON object.
func shortFields(object json.RawMessage) audittext.Fields {
	return shorten(audittext.ParseFields(object))
}

// shorten replaces each value that is too long for the table with an ellipsis, and returns fields.
func shorten(fields audittext.Fields) audittext.Fields {
	for name, value := range fields {
		if len(value) > maxShownValueLength && name != audittext.OverridesField {
			fields[name] = "…"
		}
	}
	return fields
}
