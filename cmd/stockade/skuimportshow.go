package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"stockade/router/api"
)

var (
	importChoice = regexp.MustCompile(`specify [a-z_]+=.*?(\. |\.?$)`) // to the end of the sentence
	importWords  = strings.NewReplacer("existing=", "--existing ")
)

// asFlags turns the parameters of an import that a sentence names into flags.
func asFlags(text string) string {
	text = strings.ReplaceAll(text, "choose with ", "specify ") // the wording of older nodes
	return importWords.Replace(importChoice.ReplaceAllStringFunc(withCommands(text), func(choice string) string {
		rest := strings.TrimRight(choice, ". ")
		answers := strings.Split(strings.TrimPrefix(rest, "specify "), " or ")
		for i, answer := range answers {
			if name, value, ok := strings.Cut(answer, "="); ok {
				answers[i] = asFlag(name, value)
			}
		}
		return "specify " + strings.Join(answers, " or ") + choice[len(rest):]
	}))
}

var shellWord = regexp.MustCompile(`^[\w/.,:=+-]+$`)

// asFlag is a parameter as it can be pasted into a shell.
func asFlag(name, value string) string {
	if !shellWord.MatchString(value) {
		value = "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
	}
	return "--" + strings.ReplaceAll(name, "_", "-") + " " + value
}

// rulesOf says what a merge patch of a policy sets.
func rulesOf(patch api.MergePatch) string {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal([]byte(patch), &fields) // or there is none
	var all []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if value := strings.Trim(string(fields[name]), `"`); len(value) <= 60 {
			name += " " + strings.Replace(value, "null", "none", 1)
		}
		all = append(all, name)
	}
	return strings.Join(all, ", ")
}

// showImport prints what an import did, or would do.
func showImport(w io.Writer, s *api.ImportSummary) {
	if s.DryRun {
		fmt.Fprintf(w, "Dry run: nothing was changed. The import would have this result:\n")
	}
	for _, line := range []struct {
		n    int
		what string
	}{
		{s.Created, "created, with " + plural(s.Units, "unit")}, {s.OnSale, "of them on sale immediately"}, {s.Paused, "of them paused"},
		{s.Created - s.OnSale - s.Paused, "of them scheduled to open " + openings(s)},
		{s.Changed, "changed"}, {s.Same, "already up to date"}, {s.Skipped, "skipped"}, {s.Refused, "rejected"},
	} {
		if line.n > 0 {
			fmt.Fprintf(w, "%d\t%s\n", line.n, line.what)
		}
	}
	if s.DryRun && s.OnSale > 0 {
		fmt.Fprintln(w, "To keep new SKUs from going on sale immediately, pass --paused, or --opens-at with a future time.")
	}
	showGoods(w, s)
	for _, r := range s.Reasons {
		lines := "line"
		if strings.ContainsAny(r.Lines, ",-") {
			lines = "lines"
		}
		fmt.Fprintf(w, "\n%s %s: %s\n", lines, r.Lines, asFlags(r.Detail))
	}
	fmt.Fprintln(w)
	showReading(w, &s.Reading, s.DryRun)
	if len(s.Sheets) > 0 {
		fmt.Fprintf(w, "Sheets not read: %s. Use --sheet to read a different sheet.\n", strings.Join(s.Sheets, ", "))
	}
	if len(s.Similar) > 0 {
		fmt.Fprintf(w, "These SKUs differ only by case: %s\n", strings.Join(s.Similar, ", "))
	}
}

func openings(s *api.ImportSummary) string {
	if s.FirstOpening == s.LastOpening {
		return "at " + s.FirstOpening.String()
	}
	return "between " + s.FirstOpening.String() + " and " + s.LastOpening.String()
}

// showGoods prints some new SKUs, and the largest changes.
func showGoods(w io.Writer, s *api.ImportSummary) {
	if len(s.New) > 0 {
		fmt.Fprintln(w, "\nNEW SKU\tUNITS\tSAMPLE\tNAME\tPOLICY")
	}
	for _, n := range s.New {
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\n", n.SKU, n.Units, strings.Replace(n.Why, "strangest", "unusual name", 1), n.Name, rulesOf(n.Rules))
	}
	if len(s.Changes) > 0 {
		fmt.Fprintln(w)
	}
	for _, c := range s.Changes {
		what := []string{fmt.Sprintf("%d → %d on hand", c.Before, c.After), rulesOf(c.Rules)}
		if c.Before == c.After && c.Rules != "" {
			what = what[1:]
		}
		fmt.Fprintf(w, "%s: %s\n", c.SKU, strings.TrimSuffix(strings.Join(what, ", "), ", "))
	}
	if more := s.Changed - len(s.Changes); more > 0 {
		fmt.Fprintf(w, "and smaller changes to %s\n", plural(more, "other SKU"))
	}
}

// showReading prints how a file is read, as flags: its columns, the questions with what each answer gives, and with all the rest.
func showReading(w io.Writer, r *api.ImportReading, all bool) {
	var taken, ignored []string
	for i, c := range r.Columns {
		if name := strconv.Quote(c.Heading); c.Field != "" && c.Heading == "" {
			taken = append(taken, fmt.Sprintf("%s is #%d", c.Field, i+1))
		} else if c.Field != "" {
			taken = append(taken, c.Field+" is "+name)
		} else if c.Heading != "" {
			ignored = append(ignored, c.Heading)
		}
	}
	if taken != nil {
		fmt.Fprintf(w, "Columns: %s\n", strings.Join(taken, ", "))
	}
	if ignored != nil {
		fmt.Fprintf(w, "Ignored columns (use --columns to map them): %s\n", strings.Join(ignored, ", "))
	}
	for _, p := range r.Parts {
		if all && !p.Asked && p.Value != "" {
			fmt.Fprintf(w, "Read with %s: %s\n", asFlag(p.Parameter, p.Value), p.Reason)
		}
	}
	for _, p := range r.Parts {
		if p.Asked {
			fmt.Fprintf(w, "Set --%s: %s\n", strings.ReplaceAll(p.Parameter, "_", "-"), p.Reason)
		}
		for i := 0; i < len(p.Options) && p.Asked; i++ {
			fmt.Fprintf(w, "  %s\t%s\n", asFlag(p.Parameter, p.Options[i].Value), p.Options[i].Result)
		}
	}
}
