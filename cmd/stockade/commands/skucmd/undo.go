package skucmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/internal/wording"
	"stockade/router/api"
)

const undoPath = "/v1/bulk/undo"

func newSKUUndoCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "undo ID...",
		Short: "Undo a bulk change or an import",
		Long: `Undo a bulk change or an import from the last 60 days. You can find the ID in
the output of "stockade sku bulk" and "stockade sku import", and in the audit
log. Several IDs are undone in the order in which you list them.

On a terminal, the command shows what it would do and which units would go on
sale, and asks for confirmation. It asks for each ID, because one undo can
change what the next one does. --dry-run previews each ID on its own.

An undo does not override later activity:

  - A policy change is not undone if one of the same settings was changed again.
  - A pause or resume is not undone if the SKU was paused or resumed again.
  - A stock change is not undone if the SKU was counted afterward, unless it was
    a delivery or a --delta with a time. The stock then stays as counted.
  - Reservations and sales are never removed.
  - A SKU that was deleted and created again is not changed.

If buyers have taken units that the undo removes, those units become a
shortfall. Pre-orders that are ready stay ready, and the command names their
SKUs.

The undo of an import deletes the SKUs that the import created. A SKU that has
reservations, sales or later stock changes is paused instead.

If the undo would resume a sale whose draw has continued during the pause, the
command changes nothing. Set a future start first.

You can also undo a change that was interrupted. A bulk change with
--sold-before or --delete cannot be undone.

It is safe to repeat the command. It skips SKUs that were already reverted.`,
		Example: `  stockade sku undo 7dq4fg24xg5zldms --dry-run --list-rejected
  stockade sku undo 7dq4fg24xg5zldms`,
		Args: cobra.MinimumNArgs(1),
	})
	dryRun := cmd.Flags().Bool("dry-run", false, "show what would happen without changing anything")
	yes := cli.AddYesFlag(cmd)
	addListRejectedFlag(cmd)
	cli.AddAllowFlag(cmd, api.ObjectionInterruptedDraw)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ids := strings.Fields(strings.Join(args, " ")) // The summary of an import lists its IDs in one string.
		if len(ids) == 0 {
			return cli.UsageErrorf(cmd, "the ID must not be empty")
		}
		var errs []error
		for _, id := range ids {
			if *dryRun {
				errs = append(errs, printUndoPreview(cmd, id))
				continue
			}
			hasPreview := !*yes && cli.IsTerminal(cmd.InOrStdin())
			if hasPreview {
				if err := confirmUndo(cmd, id); err != nil {
					return errors.Join(append(errs, err)...)
				}
			}
			outcome, err := runBulkJob(cmd, undoPath, api.UndoRequest{ID: id}, "", showUndoResult)
			if !hasPreview {
				err = cli.ChangeWarning(outcome.Warning).Report(cmd, err)
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	}
	return cli.MarkDestructive(cmd)
}

// printUndoPreview prints the dry run of an undo.
func printUndoPreview(cmd *cobra.Command, id string) error {
	preview, err := previewUndo(cmd, id)
	if err != nil {
		return err
	}
	if err := cli.PrintDocument(cmd, preview, showUndoPreview); err != nil {
		return err
	}
	return cli.ObjectionsError(cmd, preview.Objections)
}

// confirmUndo shows what an undo would do, and asks for confirmation.
func confirmUndo(cmd *cobra.Command, id string) error {
	preview, err := previewUndo(cmd, id)
	if err != nil {
		return err
	}
	showUndoPreview(cmd.ErrOrStderr(), preview)
	if err := cli.ObjectionsError(cmd, preview.Objections); err != nil {
		return err
	}
	if !cli.PromptForPhrase(cmd, cmd.ErrOrStderr(), "yes") {
		return fmt.Errorf("canceled: %s was not undone", id)
	}
	return nil
}

// previewUndo returns the dry run of an undo.
func previewUndo(cmd *cobra.Command, id string) (*api.BulkResult, error) {
	return cli.FetchJSON[api.BulkResult](cmd, admin.Request{
		Method: http.MethodPost,
		Path:   undoPath,
		Query:  map[string]string{"dry_run": "1", "list_rejected": listRejectedParameter(cmd), "allow": cli.Allowed(cmd)},
		Body:   api.UndoRequest{ID: id},
	})
}

// showUndoPreview prints what an undo would do.
func showUndoPreview(w io.Writer, r *api.BulkResult) {
	fmt.Fprintf(w, "The undo would revert %d of %s, leave %d unchanged, and not fully revert %d.\n",
		r.Changed, wording.Count(r.Total, "SKU"), r.Same, r.Refused)
	if r.Deleted > 0 {
		fmt.Fprintf(w, "It would delete %s that the import created.\n", wording.Count(r.Deleted, "SKU"))
	}
	cli.ShowShortfall(w, r, "It would leave")
	cli.ShowBulkProblems(w, r)
	cli.WarningOfBulkResult(r).Show(w)
	if r.GoesOnSale == nil || r.GoesOnSale.SKUs == 0 {
		if r.Warning == "" {
			fmt.Fprintln(w, "Nothing would go on sale.")
		}
		return
	}
	var examples []string
	for _, example := range r.GoesOnSale.Examples {
		if example.Units > 0 {
			example.SKU += fmt.Sprintf(" (%d)", example.Units)
		}
		examples = append(examples, example.SKU)
	}
	if len(examples) < r.GoesOnSale.SKUs {
		examples = append(examples, "…")
	}
	fmt.Fprintf(w, "%s of %s would go on sale immediately: %s\n", wording.Count(r.GoesOnSale.Units, "unit"),
		wording.Count(r.GoesOnSale.SKUs, "SKU"), strings.Join(examples, ", "))
}

// showUndoResult prints the result of an undo.
func showUndoResult(w io.Writer, r *api.BulkResult) {
	if r.Total == 0 {
		fmt.Fprintln(w, "The change did not modify any SKU, so there is nothing to undo")
		return
	}
	// The undo may have paused a rejected SKU, or removed its units.
	fmt.Fprintf(w, "%d of %s reverted, %d already up to date, %d not fully reverted\n",
		r.Changed, wording.Count(r.Total, "SKU"), r.Same, r.Refused)
	if r.Deleted > 0 {
		fmt.Fprintf(w, "Deleted %s that the import had created.\n", wording.Count(r.Deleted, "SKU"))
	}
	cli.ShowShortfall(w, r, "The undo left")
	cli.ShowBulkProblems(w, r)
}

// importUndo collects what the responses to the requests of one import say about its undo.
type importUndo struct {
	ids        []string // The newest ID is first, because bundles are imported last and must be deleted first.
	cannotUndo string
}

// readHeader records the header of one response.
func (u *importUndo) readHeader(header http.Header) {
	if id := header.Get(api.HeaderImportID); id != "" {
		u.ids = slices.Insert(u.ids, 0, id)
	}
	u.cannotUndo = cmp.Or(u.cannotUndo, header.Get(api.HeaderCannotUndo))
}

// addToSummary sets the summary's ID to the arguments for "stockade sku undo".
func (u *importUndo) addToSummary(s *api.ImportSummary) {
	s.ID = u.arguments()
	s.CannotUndo = cmp.Or(u.cannotUndo, s.CannotUndo)
}

func (u *importUndo) arguments() string { return strings.Join(u.ids, " ") }

// showImportUndo prints how to undo an import, or why that is not possible.
func showImportUndo(w io.Writer, s *api.ImportSummary) {
	switch {
	case s.CannotUndo != "" && s.ID != "":
		fmt.Fprintf(w, "Only a part of this import is undone by: stockade sku undo %s\n", s.ID)
	case s.CannotUndo != "":
		fmt.Fprintln(w, s.CannotUndo)
	case s.ID != "":
		fmt.Fprintf(w, "To undo this import, run: stockade sku undo %s\n", s.ID)
	}
}
