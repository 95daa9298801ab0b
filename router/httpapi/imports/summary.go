package imports

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

// Plan stands for what an import does to each SKU, and behind a dash for what was booked, if the file does not tell. The results must be
// those from before it is done.
func (im *Import) Plan(results []api.ImportResult) string {
	digest := sha256.New()
	fmt.Fprintf(digest, "%q %t %d\n", im.Delivery, im.Paused, im.OpensAt)
	for i := range results {
		r, row := &results[i], im.File.Rows[i]
		fmt.Fprintf(digest, "%q %s %d %s %s %s %s %d\n", row.SKU, r.Outcome, r.Status, formatOptional(row.Units), formatOptional(row.Counted), formatOptional(row.Booked), row.Fields, cmp.Or(row.Time, im.CountedAt))
	}
	plan := hex.EncodeToString(digest.Sum(nil)[:8])
	if im.assumedBooked != nil {
		booked := sha256.Sum256(fmt.Append(nil, im.assumedBooked))
		plan += "-" + hex.EncodeToString(booked[:8])
	}
	return plan
}

// Outdated refuses an import that is not what was planned any more.
func Outdated(planned, current string) error {
	detail := "the import no longer matches its plan: create a new plan with dry_run=1"
	_, plannedBooked, _ := strings.Cut(planned, "-")
	if _, booked, counts := strings.Cut(current, "-"); counts && plannedBooked != "" && plannedBooked != booked {
		detail = "stock was received or shipped after the plan was created, so the counts may be out of date. Count again, or enter the counts in an exported file, which records the book inventory at the time of the export"
	}
	return &problems.Error{Code: allocator.CodePreconditionFailed.String(), Detail: detail}
}

// formatOptional is a number as a text; "-": there is none.
func formatOptional(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n, 10)
}

// Summary adds the results up.
func (im *Import) Summary(results []api.ImportResult) *api.ImportSummary {
	s := &api.ImportSummary{
		Reading: im.File.Reading, Changes: largestChanges(results), Reasons: []api.ImportReason{}, Ignored: []string{}, Sheets: append([]string{}, im.File.Sheets...), Similar: findSimilarSKUs(results),
	}
	for _, c := range s.Reading.Columns {
		if c.Field == "" && c.Heading != "" {
			s.Ignored = append(s.Ignored, c.Heading)
		}
	}
	im.summarizeNewSKUs(s, results)
	counts := map[api.ImportOutcome]*int{
		api.ImportCreated: &s.Created, api.ImportChanged: &s.Changed, api.ImportSame: &s.Same, api.ImportSkipped: &s.Skipped, api.ImportRefused: &s.Refused,
	}
	lines, first, at := [][]int{}, []string{}, make(map[string]int) // by reason: its lines, and the SKU of the first
	for i := range results {
		r := &results[i]
		*counts[r.Outcome]++
		if r.Problem == nil {
			continue
		}
		reason := reasonKey(r.Problem)
		n, known := at[reason]
		if !known {
			n = len(lines)
			at[reason], first = n, append(first, r.SKU)
			s.Reasons, lines = append(s.Reasons, api.ImportReason{Outcome: r.Outcome, Code: r.Problem.Code, Detail: fullDetail(r.Problem)}), append(lines, nil)
		}
		s.Reasons[n].Count++
		lines[n] = append(lines[n], im.File.Rows[i].Lines...)
	}
	for i := range s.Reasons {
		r := &s.Reasons[i]
		if r.Lines = formatLineRanges(lines[i]); r.Count > 1 { // the detail is that of the first
			r.Detail = generalizeDetail(r.Detail, first[i])
		}
	}
	slices.SortStableFunc(s.Reasons, func(a, b api.ImportReason) int { return cmp.Compare(b.Count, a.Count) })
	return s
}

// maxListedChanges is how many changes a summary has: what is wrong in a file is most often far off.
const maxListedChanges = 10

// largestChanges are those of SKUs that were there.
func largestChanges(results []api.ImportResult) []api.ImportChange {
	all := []api.ImportChange{}
	for i := range results {
		if r := &results[i]; r.Outcome == api.ImportChanged {
			all = append(all, api.ImportChange{SKU: r.SKU, Before: r.Before, After: r.After, Rules: r.Rules})
		}
	}
	magnitude := func(c api.ImportChange) int64 { return max(c.After-c.Before, c.Before-c.After) }
	slices.SortStableFunc(all, func(a, b api.ImportChange) int { return cmp.Compare(magnitude(b), magnitude(a)) })
	return all[:min(len(all), maxListedChanges)]
}

// generalizeDetail has a sentence about one SKU tell of several.
func generalizeDetail(detail, sku string) string {
	if rest, begins := strings.CutPrefix(detail, "SKU "+sku+" "); begins {
		return "Each SKU " + rest
	}
	return strings.Replace(detail, " SKU "+sku+" ", " each SKU ", 1)
}

// summarizeNewSKUs tells of the new SKUs when they are on sale, and shows some. A file that was misread gives itself away by the largest
// numbers, or by a name that is unlike all others.
func (im *Import) summarizeNewSKUs(s *api.ImportSummary, results []api.ImportResult) {
	var all []int
	forms, common := make([]string, len(results)), make(map[string]int)
	for i := range results {
		r := &results[i]
		if r.Outcome != api.ImportCreated {
			continue
		}
		all, forms[i], s.Units = append(all, i), namePattern(r.SKU), s.Units+r.After
		switch common[forms[i]]++; {
		case r.Paused:
			s.Paused++
		case r.OpensAt == 0:
			s.OnSale++
		default:
			s.FirstOpening, s.LastOpening = min(cmp.Or(s.FirstOpening, r.OpensAt), r.OpensAt), max(s.LastOpening, r.OpensAt)
		}
	}
	s.New = []api.ImportNew{}
	for _, kind := range []struct {
		why string
		by  func(i int) int64
	}{{"first", func(i int) int64 { return int64(i) }}, {"largest", func(i int) int64 { return -results[i].After }}, {"strangest", func(i int) int64 { return int64(common[forms[i]]) }}} {
		for n := 0; len(all) > 0 && (n < samplesPerKind || len(all)+len(s.New) <= 3*samplesPerKind); n++ {
			i := slices.MinFunc(all, func(a, b int) int { return cmp.Compare(kind.by(a), kind.by(b)) })
			if kind.why == "strangest" && 2*common[forms[i]] > len(all)+len(s.New) {
				break
			}
			all = slices.DeleteFunc(all, func(other int) bool { return other == i })
			row := im.File.Rows[i]
			s.New = append(s.New, api.ImportNew{SKU: row.SKU, Name: row.Name, Units: results[i].After, Rules: results[i].Rules, Why: kind.why})
		}
	}
}

// samplesPerKind is how many of the first, of the largest and of the strangest new SKUs are shown.
const samplesPerKind = 3

// namePattern is the same for names such as TEE-1 and SHIRT-27.
func namePattern(name string) string {
	return string(slices.Compact([]rune(strings.Map(func(r rune) rune {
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
}

// findSimilarSKUs finds SKUs that only look the same, and names some.
func findSimilarSKUs(results []api.ImportResult) []string {
	const maxPairs = 50
	pairs, seen := []string{}, make(map[string]string, len(results))
	for i := range results {
		sku := results[i].SKU
		folded := strings.ToLower(norm.NFKC.String(sku))
		if other := seen[folded]; other != "" && other != sku && len(pairs) < maxPairs {
			pairs = append(pairs, other+" and "+sku)
		}
		seen[folded] = sku
	}
	return pairs
}

// fullDetail is the detail of a problem, with all that is wrong with a row.
func fullDetail(p *api.Problem) string {
	text := p.Detail
	if len(p.Errors) > 1 {
		var all []string
		for _, e := range p.Errors {
			all = append(all, problems.Sentence(e))
		}
		text = strings.Join(all, " ")
	}
	return strings.Replace(text, "The body ", "The line ", 1)
}

// rowSpecificText is what differs between rows that are wrong in the same way.
var rowSpecificText = regexp.MustCompile(`"[^"]*"|\d[\d.,]*`)

// reasonKey is the same text for rows that are wrong in the same way.
func reasonKey(p *api.Problem) string {
	if p.Code != problems.Invalid {
		return p.Code
	}
	var all strings.Builder
	for _, e := range p.Errors {
		all.WriteString(*e.Pointer + " " + rowSpecificText.ReplaceAllString(e.Detail, "…") + "; ")
	}
	return all.String()
}

// maxLineRanges is how many ranges of lines a reason names.
const maxLineRanges = 20

// formatLineRanges writes numbers as people do: 3, 7-12.
func formatLineRanges(lines []int) string {
	slices.Sort(lines)
	var parts []string
	for i := 0; i < len(lines); {
		first := i
		for i++; i < len(lines) && lines[i] <= lines[i-1]+1; i++ {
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
