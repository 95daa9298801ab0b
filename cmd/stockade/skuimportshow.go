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
	importChoice = regexp.MustCompile(`choose with .*?(\. |\.?$)`) // to the end of the sentence
	importWords  = strings.NewReplacer("existing=", "--existing ")
)

// asFlags turns the parameters of an import that a sentence names into flags.
func asFlags(text string) string {
	return importWords.Replace(importChoice.ReplaceAllStringFunc(withCommands(text), func(choice string) string {
		rest := strings.TrimRight(choice, ". ")
		answers := strings.Split(strings.TrimPrefix(rest, "choose with "), " or ")
		for i, answer := range answers {
			if name, value, ok := strings.Cut(answer, "="); ok {
				answers[i] = asFlag(name, value)
			}
		}
		return "choose with " + strings.Join(answers, " or ") + choice[len(rest):]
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
	is := "now"
	if s.DryRun {
		fmt.Fprintf(w, "Nothing was changed. The import would do this:\n")
		is = "will be"
	}
	for _, line := range []struct {
		n    int
		what string
	}{
		{s.Created, "created, with " + strconv.FormatInt(s.Units, 10) + " units"}, {s.OnSale, is + " on sale at once"}, {s.Paused, is + " paused"},
		{s.Created - s.OnSale - s.Paused, "will open " + openings(s)},
		{s.Changed, "changed"}, {s.Same, "already as in the file"}, {s.Skipped, "left out"}, {s.Refused, "refused"},
	} {
		if line.n > 0 {
			fmt.Fprintf(w, "%d\t%s\n", line.n, line.what)
		}
	}
	if s.DryRun && s.OnSale > 0 {
		fmt.Fprintln(w, "--paused, or --opens-at with a time to come, keeps new SKUs from being sold at once.")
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
		fmt.Fprintf(w, "These sheets were not read: %s. --sheet takes another one\n", strings.Join(s.Sheets, ", "))
	}
	if len(s.Similar) > 0 {
		fmt.Fprintf(w, "These SKUs differ only by case: %s\n", strings.Join(s.Similar, ", "))
	}
}

func openings(s *api.ImportSummary) string {
	if s.FirstOpening == s.LastOpening {
		return "at " + s.FirstOpening.String()
	}
	return "from " + s.FirstOpening.String() + " to " + s.LastOpening.String()
}

// showGoods prints some new SKUs, and the largest changes.
func showGoods(w io.Writer, s *api.ImportSummary) {
	if len(s.New) > 0 {
		fmt.Fprintln(w, "\nNEW\tUNITS\tAMONG THE\tNAME\tRULES")
	}
	for _, n := range s.New {
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\n", n.SKU, n.Units, n.Why, n.Name, rulesOf(n.Rules))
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
		fmt.Fprintf(w, "and smaller changes of %d more\n", more)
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
		fmt.Fprintf(w, "These columns mean nothing here, unless --columns takes them: %s\n", strings.Join(ignored, ", "))
	}
	for _, p := range r.Parts {
		if all && !p.Asked && p.Value != "" {
			fmt.Fprintf(w, "Read with %s: %s\n", asFlag(p.Parameter, p.Value), p.Reason)
		}
	}
	for _, p := range r.Parts {
		if p.Asked {
			fmt.Fprintf(w, "Choose with --%s: %s\n", strings.ReplaceAll(p.Parameter, "_", "-"), p.Reason)
		}
		for i := 0; i < len(p.Options) && p.Asked; i++ {
			fmt.Fprintf(w, "  %s\t%s\n", asFlag(p.Parameter, p.Options[i].Value), p.Options[i].Result)
		}
	}
}
