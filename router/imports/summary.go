package imports

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/problems"
)

// ResultFunc returns the result of the row with the given index.
type ResultFunc func(row int) api.ImportResult

// PlanHash returns a hash of what the import will do to each SKU. If NoMovementsSinceCount has supplied the book
// inventory of any count, a dash and a hash of those values follow. Call it before Apply.
func (im *Import) PlanHash() string {
	digest := sha256.New()
	fmt.Fprintf(digest, "%q %t %d\n", im.RestockReference, im.CreatePaused, im.DefaultSaleStart)
	for i, row := range im.File.Rows {
		r := im.Result(i)
		fmt.Fprintf(digest, "%q %s %d %s %s %s %s %d\n", row.SKU, r.Outcome, r.Status,
			formatOptional(row.InitialOrRestockUnits), formatOptional(row.Counted), formatOptional(row.Booked),
			row.AppendPatchMembers(nil), cmp.Or(row.CountedAt, im.DefaultCountedAt))
		if r.Shipment != nil {
			fmt.Fprintln(digest, r.Shipment.Shipped)
		}
		// Add any further value only when it is set, so that the hash of a preview stays valid during a rolling restart.
		if r.RecountShipment != nil && r.RecountShipment.Shipped > 0 {
			fmt.Fprintln(digest, r.RecountShipment.Shipped)
		}
		if im.RecordsInventoryCounts && row.Reserved > 0 {
			fmt.Fprintln(digest, "reserved", row.Reserved)
		}
		if im.steps[i].editedFields != nil { // An override covers only the conflicts that the preview had.
			fmt.Fprintf(digest, "%q %q\n", im.steps[i].editedFields, im.steps[i].conflicts)
		}
		if happenedAt := im.deliveryOf(row).HappenedAt; happenedAt != 0 {
			fmt.Fprintln(digest, happenedAt)
		}
	}
	fmt.Fprint(digest, im.DefaultArrival.SameDay)
	plan := hex.EncodeToString(digest.Sum(nil)[:8])
	if im.assumedBookInventories != nil {
		booked := sha256.Sum256(fmt.Append(nil, im.assumedBookInventories))
		plan += "-" + hex.EncodeToString(booked[:8])
	}
	return plan
}

// OutdatedPlanError returns the error for an import whose current plan hash differs from the one that the client
// has previewed.
func OutdatedPlanError(planned, current string) error {
	detail := "the import no longer matches its plan, because the file or its SKUs have changed. Preview the import again"
	_, plannedBooked, _ := strings.Cut(planned, "-")
	if _, booked, counts := strings.Cut(current, "-"); counts && plannedBooked != "" && plannedBooked != booked {
		detail = "stock was received or shipped after the preview, so the counts may be out of date. Give the time of the count instead, or count again"
	}
	return &problems.Error{Code: allocator.CodePreconditionFailed.String(), Detail: detail}
}

// formatOptional formats a number in decimal. It returns "-" for nil.
func formatOptional(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n, 10)
}

// Summary aggregates the results of all rows. It counts the outcomes, groups the rejections by reason, and picks
// examples of new and changed SKUs.
func (im *Import) Summary(resultOf ResultFunc) *api.ImportSummary {
	s := &api.ImportSummary{
		Reading: im.File.Reading,
		Reasons: []api.ImportReason{},
		Ignored: []string{},
		Sheets:  append([]string{}, im.File.UnreadSheets...),
		Similar: im.findSimilarSKUs(),
		Omitted: im.omittedCount,
	}
	for _, c := range s.Reading.Columns {
		if c.Field == "" && c.Heading != "" {
			s.Ignored = append(s.Ignored, c.Heading)
		}
	}
	for i := range im.steps {
		if im.RepeatsDelivery(i) {
			s.Repeated++
		}
	}
	hasNoEffect := im.summarizeOutcomes(s, resultOf)
	effectOf := func(row int) api.ImportResult { // It spares the work of describing a rejection again.
		if hasNoEffect[row] {
			return api.ImportResult{}
		}
		return resultOf(row)
	}
	s.Changes = im.largestChanges(effectOf)
	im.summarizeNewSKUs(s, effectOf)
	im.summarizeWarnings(s, resultOf)
	im.summarizeNotes(s, effectOf)
	im.summarizeShortfalls(s, effectOf)
	im.summarizeShipments(s, effectOf)
	im.summarizeCounts(s, resultOf)
	s.ShipsOrders = im.RecordsInventoryCounts && slices.ContainsFunc(im.steps, step.clusterShipsOrders)
	// If no row needs the missing column, the answer cannot matter. With existing=policy,count, the rows are accepted
	// without their counts, so the answer does matter.
	if s.Refused == 0 && !im.RecordsInventoryCounts {
		asksForColumn := func(p api.ImportPart) bool { return p.Asked && p.Parameter == "columns" }
		s.Reading.Parts = slices.DeleteFunc(slices.Clone(s.Reading.Parts), asksForColumn)
	}
	return s
}

// summarizeOutcomes counts the outcomes, and groups the rejections by reason. It reports for each row whether its result has
// none of the fields that describe a change.
func (im *Import) summarizeOutcomes(s *api.ImportSummary, resultOf ResultFunc) (hasNoEffect []bool) {
	hasNoEffect = make([]bool, len(im.File.Rows))
	counts := map[api.ImportOutcome]*int{
		api.ImportCreated: &s.Created,
		api.ImportChanged: &s.Changed,
		api.ImportSame:    &s.Same,
		api.ImportSkipped: &s.Skipped,
		api.ImportRefused: &s.Refused,
	}
	// These slices have one element for each of s.Reasons.
	var lines [][]int
	var detailsDiffer []bool
	indexByReason := make(map[string]int)
	for i := range im.File.Rows {
		r := resultOf(i)
		*counts[r.Outcome]++
		if r.Problem == nil {
			continue
		}
		hasNoEffect[i] = !r.PartlyApplied && r.Problem.Code != allocator.CodeSKUExists.String()
		reason := problemGroupingKey(r.Problem)
		if r.PartlyApplied {
			s.PartlyApplied++
			reason += " partly applied"
		}
		if im.File.Rows[i].IsAdded() {
			reason += " omitted"
		}
		detail := problems.SummaryOf(r.Problem)
		matchesFile := im.ExistsAsImported(i, &r)
		if matchesFile {
			reason += " matches file"
			detail = "SKU " + r.SKU + " already exists, with the stock and the policy of its row."
		}
		n, known := indexByReason[reason]
		if !known {
			n = len(lines)
			indexByReason[reason] = n
			detailsDiffer = append(detailsDiffer, false)
			lines = append(lines, nil)
			s.Reasons = append(s.Reasons, api.ImportReason{
				Outcome: r.Outcome, Code: r.Problem.Code, Detail: detail, Hint: r.Problem.Hint, MatchesFile: matchesFile,
			})
		}
		if detail != s.Reasons[n].Detail {
			detailsDiffer[n] = true
		}
		s.Reasons[n].Count++
		lines[n] = append(lines[n], im.File.Rows[i].LineNumbers...)
	}
	for i := range s.Reasons {
		r := &s.Reasons[i]
		if lines[i][0] == 0 { // The rows are those of omitted SKUs.
			continue
		}
		if detailsDiffer[i] { // The detail is that of the first row.
			r.Detail = fmt.Sprintf("For example, line %d: %s", lines[i][0], r.Detail)
		}
		r.Lines = formatLineRanges(lines[i])
	}
	slices.SortStableFunc(s.Reasons, func(a, b api.ImportReason) int { return cmp.Compare(b.Count, a.Count) })
	return hasNoEffect
}

// maxListedSKUs is the number of new SKUs, and of changed SKUs, up to which a summary lists all of them.
const maxListedSKUs = 20

// largestChanges returns the changes to existing SKUs that affect the on-hand level most, because a mistake in a file
// usually causes a large change. Changes that leave a shortfall come first.
func (im *Import) largestChanges(resultOf ResultFunc) []api.ImportChange {
	all := []api.ImportChange{}
	for i := range im.File.Rows {
		if r := resultOf(i); r.Outcome == api.ImportChanged || r.PartlyApplied {
			all = append(all, api.ImportChange{SKU: r.SKU, Before: r.Before, After: r.After, Rules: r.Rules, Shortfall: r.Shortfall})
		}
	}
	magnitude := func(c api.ImportChange) int64 { return max(c.After-c.Before, c.Before-c.After) }
	slices.SortStableFunc(all, func(a, b api.ImportChange) int {
		return cmp.Or(cmp.Compare(b.Shortfall, a.Shortfall), cmp.Compare(magnitude(b), magnitude(a)))
	})
	return all[:min(len(all), maxListedSKUs)]
}

// summarizeNewSKUs adds to the summary the total units of the new SKUs, when they go on sale, and some examples.
// A small file is listed whole. Otherwise, the examples are the first SKUs, those with the most units and those with
// the most unusual names, because these reveal a misread file.
func (im *Import) summarizeNewSKUs(s *api.ImportSummary, resultOf ResultFunc) {
	var candidates []int // The rows of new SKUs that are not among the examples yet.
	patterns := make([]string, len(im.File.Rows))
	patternCounts := make(map[string]int)
	for i := range im.File.Rows {
		r := resultOf(i)
		if r.Outcome != api.ImportCreated {
			continue
		}
		candidates = append(candidates, i)
		patterns[i] = characterClassPattern(r.SKU)
		patternCounts[patterns[i]]++
		s.Units += max(0, r.After)
		s.Short += max(0, -r.After)
		switch {
		case r.Paused:
			s.Paused++
		case r.OpensAt == 0:
			s.OnSale++
		default:
			s.FirstOpening = min(cmp.Or(s.FirstOpening, r.OpensAt), r.OpensAt)
			s.LastOpening = max(s.LastOpening, r.OpensAt)
		}
	}
	s.New = []api.ImportNew{}
	examplesPerKind := newSKUExamplesPerKind
	if len(candidates) <= maxListedSKUs {
		examplesPerKind = maxListedSKUs
	}
	for _, kind := range []struct {
		why  string
		rank func(i int) int64 // The row with the lowest rank is picked first.
	}{
		{"first", func(i int) int64 { return int64(i) }},
		{"largest", func(i int) int64 { return -resultOf(i).After }},
		{"strangest", func(i int) int64 { return int64(patternCounts[patterns[i]]) }},
	} {
		for n := 0; len(candidates) > 0 && n < examplesPerKind; n++ {
			i := slices.MinFunc(candidates, func(a, b int) int { return cmp.Compare(kind.rank(a), kind.rank(b)) })
			if kind.why == "strangest" && 2*patternCounts[patterns[i]] > len(candidates)+len(s.New) {
				break // Most names have this pattern, so it is not unusual.
			}
			candidates = slices.DeleteFunc(candidates, func(other int) bool { return other == i })
			row := im.File.Rows[i]
			s.New = append(s.New, api.ImportNew{
				SKU: row.SKU, Name: row.Name, Units: resultOf(i).After, Rules: resultOf(i).Rules, Why: kind.why,
			})
		}
	}
}

// newSKUExamplesPerKind is the number of examples that a summary shows of the first, the largest and the most unusual
// new SKUs.
const newSKUExamplesPerKind = 3

// characterClassPattern reduces a name to its sequence of character classes. For example, TEE-1, SHIRT-27 and
// SHOE-10.5 all become A-9.
func characterClassPattern(name string) string {
	classes := string(slices.Compact([]rune(strings.Map(func(r rune) rune {
		switch {
		case r >= '0' && r <= '9':
			return '9'
		case r >= 'A' && r <= 'Z':
			return 'A'
		case r >= 'a' && r <= 'z':
			return 'a'
		}
		return r
	}, name))))
	return strings.ReplaceAll(classes, "9.9", "9")
}

// findSimilarSKUs returns up to 50 pairs of SKUs whose names differ only in case or Unicode form.
func (im *Import) findSimilarSKUs() []string {
	const maxPairs = 50
	pairs, seen := []string{}, make(map[string]string, len(im.File.Rows))
	for _, row := range im.File.Rows {
		sku := row.SKU
		folded := foldCase(sku)
		if other := seen[folded]; other != "" && other != sku && len(pairs) < maxPairs {
			pairs = append(pairs, other+" and "+sku)
		}
		seen[folded] = sku
	}
	return pairs
}

// problemGroupingKey returns a key that is equal for problems with the same cause.
func problemGroupingKey(p *api.Problem) string {
	if p.Code == api.ObjectionMayBeCounted && p.Hint != nil && len(p.Hint.Options) > 0 { // Its cases have different answers.
		return p.Code + " " + p.Hint.Options[0].Name
	}
	if p.Code != problems.InvalidRequest {
		return p.Code
	}
	var all strings.Builder
	for _, e := range p.Errors {
		all.WriteString(*e.Pointer + " " + cmp.Or(e.Cause, e.Detail) + "; ")
	}
	return all.String()
}

// maxLineRanges is the number of line ranges that a summary lists for one reason.
const maxLineRanges = 20

// formatLineRanges sorts line numbers and formats them as ranges, such as "3, 7-12".
func formatLineRanges(lines []int) string {
	slices.Sort(lines)
	var parts []string
	for i := 0; i < len(lines); {
		first := i
		i++
		for i < len(lines) && lines[i] <= lines[i-1]+1 {
			i++
		}
		if len(parts) == maxLineRanges {
			return strings.Join(append(parts, "…"), ", ")
		}
		part := strconv.Itoa(lines[first])
		if last := lines[i-1]; last > lines[first] {
			part += "-" + strconv.Itoa(last)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}
