package backupcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/reentry"
	"stockade/cmd/stockade/reentry/missing"
	"stockade/internal/wording"
	"stockade/router/api"
)

// maxPreviewedItems limits a list in the text of a preview, and the gaps in that of a result. The JSON document has all items.
const maxPreviewedItems = 10

// gapWarning explains a missing.KindGap. A lost order that has not shipped leaves the stock on hand unchanged, so no
// comparison can find its SKU.
const gapWarning = "THE FILES HAVE A GAP, so any SKU may lack orders. A gap pauses no SKU, so all sales must stay stopped.\n" +
	"Run the command again with the missing files. If they are lost, add your own list of the orders of that period.\n" +
	"Then repeat its pauses, policy changes and erasures from your own records, and count the SKUs whose stock changed.\n" +
	"The gap remains, so an administrator must then run: " + resumeWithMissingOrders

// noLaterChangesWarning explains why a run without a gap has not allowed sales to resume.
const noLaterChangesWarning = "THE FILES HAVE NO CHANGE AFTER THE BACKUP, so all sales must stay stopped.\n" +
	"Run the command again with newer files. If the backup lacks nothing, or no such files exist, run: " + resumeWithMissingOrders

// earlierGapWarning explains a reentry.Report.HasEarlierGap.
const earlierGapWarning = "AN EARLIER RUN HAS FOUND A GAP, which these files cannot close, so all sales must stay stopped.\n" +
	"Run the command again with all files, including the missing ones. If they are lost, and you have listed the orders of that period,\n" +
	"an administrator must run: " + resumeWithMissingOrders

const resumeWithMissingOrders = "stockade cluster resume-sales --allow " + api.ObjectionMissingOrders

// sourceEnd says from where on the files of a re-entry know nothing, and which of them may lack lines unnoticed.
type sourceEnd struct {
	EndsAt           api.Time         `json:"source_ends_at,omitzero"`
	TornLines        []missing.Origin `json:"incomplete_last_lines,omitempty"`
	Unchecked        []string         `json:"unchecked_files,omitempty"`
	MayLackNewShards bool             `json:"may_lack_new_shards,omitzero"`
}

func sourceEndOf(changes *missing.Changes) sourceEnd {
	return sourceEnd{EndsAt: changes.EndsAt, TornLines: changes.TornLines, Unchecked: changes.Unchecked, MayLackNewShards: changes.MayLackNewShards}
}

func (s sourceEnd) show(w io.Writer) {
	for _, origin := range s.TornLines {
		fmt.Fprintf(w, "The incomplete last line %s is skipped.\n", onOneLine(origin.String()))
	}
	if len(s.Unchecked) > 0 {
		fmt.Fprintf(w, "These files were not fully checked for gaps: %s.\n"+
			"An earlier release wrote them, or the recovery's %s file is absent.\n"+
			"Make sure that you have passed complete copies of all files.\n", onOneLine(strings.Join(s.Unchecked, ", ")), missing.EndsSuffix)
	}
	if s.EndsAt != 0 {
		fmt.Fprintf(w, "The files end at %s, or later. If your own records have orders that were paid, shipped or returned\n"+
			"from that time on, list them in another file. List only orders, because a stock change that the files also have would count twice.\n",
			cli.FormatExactLocalTime(s.EndsAt))
	}
	if s.MayLackNewShards {
		fmt.Fprintln(w, "If you split the cluster after the backup, start that list at the split, because the files cannot show it.")
	}
}

// showGaps lists the gaps among some lines, and reports whether there are any.
func showGaps(w io.Writer, lines []missing.Listed) bool {
	gaps := slices.DeleteFunc(slices.Clone(lines), func(l missing.Listed) bool { return !l.IsGap() })
	if len(gaps) > 0 {
		fmt.Fprintln(w, gapWarning)
	}
	showFirstItems(w, gaps, describeListedLine)
	return len(gaps) > 0
}

// showLostWaitlist lists the buyers who still expect an offer, or have one, that the cluster does not know.
func showLostWaitlist(w io.Writer, entries []missing.WaitlistEntry) {
	if len(entries) == 0 {
		return
	}
	fmt.Fprintf(w, "\nLOST: %d open %s, which cannot be re-entered. Notify the buyers.\n",
		len(entries), wording.ByCount(len(entries), "waitlist entry or offer", "waitlist entries or offers"))
	showFirstItems(w, entries, describeWaitlistEntry)
}

func describeWaitlistEntry(e *missing.WaitlistEntry) string {
	text := e.ID + ": waitlist entry for "
	if e.HasOffer {
		text = e.ID + ": offer of "
	}
	text += cli.FormatCartLines(e.Lines)
	if e.BuyerID != "" {
		text += fmt.Sprintf(", buyer %q", e.BuyerID)
	}
	if e.Reference != "" {
		text += fmt.Sprintf(", reference %q", e.Reference)
	}
	return text
}

// reenterPreview is the output of "stockade reenter --dry-run". It includes the changes that an earlier run has applied.
type reenterPreview struct {
	MissingOrders int `json:"missing_orders"`
	// UpdatedOrders counts the orders of the backup that were shipped or returned later.
	UpdatedOrders int                     `json:"updated_orders"`
	StockChanges  int                     `json:"stock_changes"`
	Erasures      int                     `json:"erasures"`
	MayCancel     []unpaidCart            `json:"may_cancel"`
	Unresolved    []missing.Listed        `json:"unresolved"`
	LostWaitlist  []missing.WaitlistEntry `json:"lost_waitlist_entries"`
	sourceEnd
}

// unpaidCart is an open reservation that a re-entry may cancel.
type unpaidCart struct {
	ID    string     `json:"id"`
	Lines []api.Line `json:"lines"`
}

func newReenterPreview(plan *reentry.Plan) *reenterPreview {
	p := &reenterPreview{
		StockChanges: len(plan.StockChanges),
		Erasures:     len(plan.Erasures),
		MayCancel:    []unpaidCart{},
		Unresolved:   append([]missing.Listed{}, plan.Listed...),
		LostWaitlist: append([]missing.WaitlistEntry{}, plan.LostWaitlist...),
		sourceEnd:    sourceEndOf(plan.Changes),
	}
	for i := range plan.Orders {
		if plan.Orders[i].StatusInBackup == api.StatusConfirmed {
			p.UpdatedOrders++
		} else {
			p.MissingOrders++
		}
	}
	for i := range plan.Unpaid {
		p.MayCancel = append(p.MayCancel, unpaidCart{plan.Unpaid[i].ID, plan.Unpaid[i].Lines})
	}
	return p
}

func (p *reenterPreview) show(w io.Writer) {
	fmt.Fprintln(w, "The files have these changes that the backup lacks:")
	fmt.Fprintf(w, "- %s (%d missing, %d with later shipments or returns)\n",
		wording.Count(p.MissingOrders+p.UpdatedOrders, "order"), p.MissingOrders, p.UpdatedOrders)
	fmt.Fprintf(w, "- %s\n- %s\n", wording.Count(p.StockChanges, "stock change"), wording.Count(p.Erasures, "erasure"))
	fmt.Fprintln(w, "The command re-enters those that the cluster does not have yet. Sales stay stopped.")
	if p.Erasures > 0 {
		fmt.Fprintln(w, "It cancels the open reservations and waitlist entries of the erased buyers.")
	}
	if len(p.MayCancel) > 0 {
		fmt.Fprintf(w, "\nIf the orders need their units, it cancels up to %s:\n", wording.Count(len(p.MayCancel), "unpaid reservation"))
		showFirstItems(w, p.MayCancel, func(r *unpaidCart) string { return r.ID + ": " + cli.FormatCartLines(r.Lines) })
	}
	if lines := slices.DeleteFunc(slices.Clone(p.Unresolved), missing.Listed.IsGap); len(lines) > 0 {
		fmt.Fprintf(w, "\nIt cannot re-enter %s, and pauses each SKU that is named:\n", wording.Count(len(lines), "line"))
		showFirstItems(w, lines, describeListedLine)
	}
	showLostWaitlist(w, p.LostWaitlist)
	fmt.Fprintln(w)
	p.sourceEnd.show(w)
	showGaps(w, p.Unresolved)
}

func showFirstItems[T any](w io.Writer, items []T, describe func(*T) string) {
	for i := range min(len(items), maxPreviewedItems) {
		fmt.Fprintf(w, "- %s\n", onOneLine(describe(&items[i])))
	}
	if len(items) > maxPreviewedItems {
		fmt.Fprintf(w, "- %d more, which --dry-run --json lists\n", len(items)-maxPreviewedItems)
	}
}

func describeListedLine(l *missing.Listed) string {
	return l.Origin.String() + ": " + cli.WithLocalTimes(l.Description)
}

var lineBreakEscaper = strings.NewReplacer("\n", `\n`, "\t", `\t`)

// onOneLine escapes a text from a source, so that it cannot pass for another line of the output.
func onOneLine(text string) string { return lineBreakEscaper.Replace(cli.EscapeControls(text)) }

// reenterResult is the output of "stockade reenter".
type reenterResult struct {
	IsComplete bool `json:"complete"` // No line is unresolved, no SKU is paused, and sales may resume.
	*reentry.Report
	LostWaitlist []missing.WaitlistEntry `json:"lost_waitlist_entries"`
	IDFile       string                  `json:"id_file"`
	sourceEnd
}

func newReenterResult(report *reentry.Report, changes *missing.Changes, idFile string) *reenterResult {
	return &reenterResult{
		IsComplete:   len(report.Unresolved) == 0 && len(report.Paused) == 0 && report.MayResume,
		Report:       report,
		LostWaitlist: append([]missing.WaitlistEntry{}, changes.LostWaitlist...),
		IDFile:       idFile,
		sourceEnd:    sourceEndOf(changes),
	}
}

func showReenterResult(w io.Writer, r *reenterResult) {
	fmt.Fprintln(w, "The cluster now has these changes from the files, including those that an earlier run has applied:")
	fmt.Fprintf(w, "- %s (%d with a new ID)\n", wording.Count(r.OrdersWithOldID+r.OrdersWithNewID, "order"), r.OrdersWithNewID)
	fmt.Fprintf(w, "- %s\n- %s\n", wording.Count(r.StockChanges, "stock change"), wording.Count(r.Erasures, "erasure"))
	if len(r.Canceled) > 0 {
		fmt.Fprintf(w, "This run canceled %s.\n", wording.Count(len(r.Canceled), "unpaid reservation"))
	}
	fmt.Fprintf(w, "The old and new order IDs are in %s. Store the new IDs in your order system.\n", r.IDFile)
	r.sourceEnd.show(w)
	showLostWaitlist(w, r.LostWaitlist)
	var listed []missing.Listed
	for i := range r.Unresolved {
		listed = append(listed, r.Unresolved[i].Listed)
	}
	showUnresolved(w, slices.DeleteFunc(slices.Clone(listed), missing.Listed.IsGap))
	showPausedSKUs(w, r.Paused)
	fmt.Fprintln(w)
	if showGaps(w, listed) {
		return
	}
	if r.HasEarlierGap {
		fmt.Fprintln(w, earlierGapWarning)
		return
	}
	if !r.MayResume {
		fmt.Fprintln(w, noLaterChangesWarning)
		return
	}
	if slices.ContainsFunc(r.Paused, func(sku reentry.PausedSKU) bool { return !sku.WasPaused }) {
		fmt.Fprintln(w, "Correct each paused SKU. Then, unless it was paused in the old cluster, run: stockade sku resume SKU")
	}
	fmt.Fprintln(w, "All sales are still stopped. When your applications are ready, run: stockade cluster resume-sales")
}

func showUnresolved(w io.Writer, lines []missing.Listed) {
	if len(lines) > 0 {
		fmt.Fprintf(w, "\nUNRESOLVED: %s\n", wording.Count(len(lines), "line"))
	}
	for i := range lines {
		fmt.Fprintf(w, "- %s\n", onOneLine(describeListedLine(&lines[i])))
	}
}

func showPausedSKUs(w io.Writer, skus []reentry.PausedSKU) {
	if len(skus) > 0 {
		fmt.Fprintf(w, "\nPAUSED: %s\n", wording.Count(len(skus), "SKU"))
	}
	for _, sku := range skus {
		text := sku.SKU + ": " + strings.Join(sku.Reasons, " ")
		if sku.WasPaused {
			text += " IT WAS PAUSED IN THE OLD CLUSTER, as far as the files show, so keep it paused."
		}
		fmt.Fprintf(w, "- %s\n", onOneLine(text))
	}
}
