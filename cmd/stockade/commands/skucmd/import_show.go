package skucmd

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/cmd/stockade/cli"
	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/imports"
	"stockade/router/plan"
)

// formatPolicyPatch lists the fields that a JSON merge patch sets in a SKU policy. It omits long values.
func formatPolicyPatch(patch api.MergePatch) string {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal([]byte(patch), &fields) // An empty patch has no fields.
	var all []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if value := strings.Trim(string(fields[name]), `"`); string(fields[name]) == "null" {
			name += " none"
		} else if len(value) <= 60 {
			name += " " + value
		}
		all = append(all, name)
	}
	return strings.Join(all, ", ")
}

// showImportSummary prints what an import did or, for a dry run, what it would do. im has the user's options.
func showImportSummary(w io.Writer, s *api.ImportSummary, im *imports.Import) {
	if s.DryRun {
		fmt.Fprintf(w, "Dry run: nothing was changed. The import would have this result:\n")
	}
	created := "created, with " + wording.Count(s.Units, "unit")
	if s.Short > 0 {
		created += " and a shortfall of " + wording.Count(s.Short, "unit")
	}
	same := "already up to date"
	if slices.ContainsFunc(s.Warnings, mayLeaveStockOutOfDate) {
		same = "unchanged (see the warnings below)"
	}
	for _, line := range []struct {
		n    int
		what string
	}{
		{s.Created, created}, {s.OnSale, "of them on sale immediately"}, {s.Paused, "of them paused"},
		{s.Created - s.OnSale - s.Paused, "of them scheduled to open " + formatSaleOpeningRange(s)},
		{s.Changed, "changed"}, {s.Same, same}, {s.Skipped, "skipped"}, {s.Refused, "rejected"},
		{s.PartlyApplied, "of them partly applied"},
	} {
		if line.n > 0 {
			fmt.Fprintf(w, "%d\t%s\n", line.n, line.what)
		}
	}
	showOmitted(w, s, im)
	if s.DryRun && s.OnSale > 0 {
		fmt.Fprintln(w, "To keep new SKUs from going on sale immediately, pass --paused, or --opens-at with a future time.")
	}
	showImportSamples(w, s)
	showCountDifferences(w, s.CountDifferences)
	showImportShipments(w, s, im.RecountCutoff != 0)
	mayHaveCreatedSKUs := !s.DryRun && s.Created > 0 || slices.ContainsFunc(s.Reasons, func(r api.ImportReason) bool { return r.MatchesFile })
	for _, r := range s.Reasons {
		location := "line " + r.Lines
		if strings.ContainsAny(r.Lines, ",-") {
			location = "lines " + r.Lines
		} else if r.Lines == "" {
			location = wording.Count(r.Count, "omitted SKU")
		}
		fmt.Fprintf(w, "\n%s: %s\n", location, cli.WithTimesIn(r.Detail, im.NamedTimeZone))
		// With --delivery, the same file would add the units of the created SKUs a second time.
		if r.Code != allocator.CodeSKUExists.String() || !mayHaveCreatedSKUs {
			showAdvice(w, r.Code, r.Hint)
		}
	}
	showImportWarnings(w, s.Warnings, im.NamedTimeZone)
	mayBeCounted := func(r api.ImportReason) bool { return r.Code == api.ObjectionMayBeCounted }
	if s.LastCount != nil && !slices.ContainsFunc(s.Reasons, mayBeCounted) { // The objection already asks for the time.
		fmt.Fprintf(w, "\n%s\n", cli.DescribeLastCount(s.LastCount))
	}
	fmt.Fprintln(w)
	showFileInterpretation(w, &s.Reading, s.DryRun)
	if len(s.Sheets) > 0 {
		fmt.Fprintf(w, "Sheets not read: %s. Use --sheet to read a different sheet.\n", strings.Join(s.Sheets, ", "))
	}
	if len(s.Similar) > 0 {
		fmt.Fprintf(w, "These SKUs differ only by case: %s\n", strings.Join(s.Similar, ", "))
	}
	showImportUndo(w, s)
}

// showOmitted prints how many SKUs a count does not name.
func showOmitted(w io.Writer, s *api.ImportSummary, im *imports.Import) {
	switch {
	case s.Omitted == nil || *s.Omitted == 0:
	case im.ZeroesMissing:
		fmt.Fprintf(w, "The file omits %s. These numbers include a count of 0 for each, unless it was rejected or holds a temporary allocation.\n", wording.Count(*s.Omitted, "SKU"))
	default:
		fmt.Fprintf(w, "The file omits %s, whose stock is unchanged. If it lists everything that is in stock, pass --missing zero. If it covers one store, add --prefix.\n",
			wording.Count(*s.Omitted, "SKU"))
	}
}

// showImportShipments prints the stock of the SKUs for which the user has said what had shipped. It points out
// --recount-shipped if that flag could matter, unless a warning already does.
func showImportShipments(w io.Writer, s *api.ImportSummary, hasRecountCutoff bool) {
	report := plan.MergeShipments(nil, s.Shipments)
	if hasRecountCutoff {
		report = plan.MergeShipments(report, s.RecountShipments)
	}
	showShipments(w, report)
	isShippedIgnored := func(warning api.ImportWarning) bool { return warning.Code == api.ImportWarningShippedIgnored }
	if s.RecountShipments != nil && !hasRecountCutoff && !slices.ContainsFunc(s.Warnings, isShippedIgnored) {
		fmt.Fprintf(w, "\nThe stock on hand of %s includes %s. If some had left before the count, "+
			"and you do not report each shipment, pass --recount-shipped.\n",
			wording.Count(s.RecountShipments.SKUs, "SKU"), wording.Count(s.RecountShipments.Total.Committed, "committed unit"))
	}
}

// mayLeaveStockOutOfDate reports whether a warning is about a quantity that the import did not use.
func mayLeaveStockOutOfDate(warning api.ImportWarning) bool {
	return warning.Code == api.ImportWarningQuantityNotApplied
}

func showImportWarnings(w io.Writer, warnings []api.ImportWarning, zone *time.Location) {
	if len(warnings) > 0 {
		fmt.Fprintln(w)
	}
	for _, warning := range warnings {
		fmt.Fprintf(w, "Warning: %s\n", cli.WithTimesIn(warning.Detail, zone))
		showAdvice(w, warning.Code, warning.Hint)
	}
}

// showAdvice prints the flags or commands that resolve a rejection or a warning, if there are any.
func showAdvice(w io.Writer, code string, hint *api.Hint) {
	if advice := cli.FormatAdvice(code, hint); advice != "" {
		fmt.Fprintf(w, "  (%s)\n", advice)
	}
}

func formatSaleOpeningRange(s *api.ImportSummary) string {
	if s.FirstOpening == s.LastOpening {
		return "at " + s.FirstOpening.String()
	}
	return "between " + s.FirstOpening.String() + " and " + s.LastOpening.String()
}

// showImportSamples prints a sample of the new SKUs, and the largest changes to existing SKUs.
func showImportSamples(w io.Writer, s *api.ImportSummary) {
	if len(s.New) > 0 {
		fmt.Fprintln(w, "\nNEW SKU\tUNITS\tNAME\tPOLICY")
	}
	for _, n := range s.New {
		units := strconv.FormatInt(n.Units, 10)
		if n.Units < 0 {
			units = fmt.Sprintf("0 (shortfall %d)", -n.Units)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", n.SKU, units, n.Name, formatPolicyPatch(n.Rules))
	}
	if more := s.Created - len(s.New); more > 0 {
		fmt.Fprintf(w, "and %s (the sample has the first rows, the highest quantities and any rare forms of SKU)\n",
			wording.Count(more, "other new SKU"))
	}
	if len(s.Changes) > 0 {
		fmt.Fprintln(w)
	}
	for _, c := range s.Changes {
		fmt.Fprintf(w, "%s: %s\n", c.SKU, formatChange(c))
	}
	if more := s.Changed - len(s.Changes); more > 0 {
		fmt.Fprintf(w, "and changes to %s\n", wording.Count(more, "other SKU"))
	}
	hasExample := func(r api.ImportReason) bool { return r.Count > 1 }
	if s.DryRun && (s.Created > len(s.New) || s.Changed > len(s.Changes) || slices.ContainsFunc(s.Reasons, hasExample)) {
		fmt.Fprintln(w, "\nThis summary shows examples. --list-rows lists every row.")
	}
}

// formatChange describes the change of an existing SKU.
func formatChange(c api.ImportChange) string {
	what := []string{fmt.Sprintf("%d → %d on hand", c.Before, c.After), formatPolicyPatch(c.Rules)}
	if c.Shortfall > 0 {
		what[0] += fmt.Sprintf(", shortfall %d", c.Shortfall)
	} else if c.Before == c.After && c.Rules != "" {
		what = what[1:]
	}
	return strings.TrimSuffix(strings.Join(what, ", "), ", ")
}

// showFileInterpretation prints how a stock file was interpreted: the column mapping, and the flags that the user
// must set to resolve ambiguities. If verbose is true, it also prints the options that were already chosen.
func showFileInterpretation(w io.Writer, r *api.ImportReading, verbose bool) {
	var mapped, ignored []string
	for i, c := range r.Columns {
		if name := strconv.Quote(c.Heading); c.Field != "" && c.Heading == "" {
			mapped = append(mapped, fmt.Sprintf("%s is #%d", c.Field, i+1))
		} else if c.Field != "" {
			mapped = append(mapped, c.Field+" is "+name)
		} else if c.Heading != "" {
			ignored = append(ignored, c.Heading)
		}
	}
	if mapped != nil {
		fmt.Fprintf(w, "Columns: %s\n", strings.Join(mapped, ", "))
	}
	if ignored != nil {
		fmt.Fprintf(w, "Ignored columns (use --columns to map them): %s\n", strings.Join(ignored, ", "))
	}
	for _, p := range r.Parts {
		if verbose && !p.Asked && !p.Doubtful && p.Value != "" {
			fmt.Fprintf(w, "Read with %s: %s\n", cli.FormatParameterAsFlag(p.Parameter, p.Value), p.Reason)
		}
	}
	for _, p := range r.Parts {
		if p.Asked {
			fmt.Fprintf(w, "Set --%s: %s\n", cli.FlagName(p.Parameter), p.Reason)
		}
		if p.Doubtful && verbose {
			fmt.Fprintf(w, "Check --%s: %s\n", p.Parameter, p.Reason)
		}
		for i := 0; i < len(p.Options) && (p.Asked || (p.Doubtful && verbose)); i++ {
			fmt.Fprintf(w, "  %s\t%s\n", cli.FormatParameterAsFlag(p.Parameter, p.Options[i].Value), p.Options[i].Result)
		}
	}
}
