package cli

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/diagnose"
)

// FormatRemedy formats the fix for a finding: the command to run, the nodes to run it on, and the runbook page.
func FormatRemedy(command string, nodes []string, runbook string) (text string) {
	if command != "" && len(nodes) > 0 {
		text = " Run on " + diagnose.JoinWithAnd(nodes) + ": " + command
	} else if command != "" {
		text = " Run: " + command
	}
	if runbook != "" {
		text += " (docs/runbooks/" + runbook + ".md)"
	}
	return text
}

// FormatSinceSentence returns a sentence such as " Since 15:04:05." in local time. It returns "" if at is zero.
func FormatSinceSentence(at api.Time) string {
	if at == 0 {
		return ""
	}
	layout := "15:04:05"
	if time.Since(at.Time()) > 12*time.Hour {
		layout = "2 Jan, " + layout
	}
	return " Since " + at.Time().Local().Format(layout) + "."
}

// maxSummarizedLines limits the lines that FormatCartLines names.
const maxSummarizedLines = 10

// FormatCartLines summarizes the lines that have units, such as "2 × lamp, 1 × bulb and 30 more lines".
func FormatCartLines(lines []api.Line) string {
	var named []string
	omitted := 0
	for _, l := range lines {
		switch {
		case l.Quantity == 0:
		case len(named) < maxSummarizedLines:
			named = append(named, fmt.Sprintf("%d × %s", l.Quantity, l.SKU))
		default:
			omitted++
		}
	}
	if omitted > 0 {
		return strings.Join(named, ", ") + " and " + wording.Count(omitted, "more line")
	}
	return strings.Join(named, ", ")
}

// FormatSecondsInLargestUnit formats a duration in the largest unit that divides it, such as "90 minutes". It spells
// out the unit because "60m" and "60d" are easy to confuse. Like the API, it treats 0 as an unknown duration.
func FormatSecondsInLargestUnit(seconds int64) string {
	if seconds == 0 {
		return "an unknown duration"
	}
	name := "second"
	for _, next := range []struct {
		name   string
		factor int64
	}{{"minute", 60}, {"hour", 60}, {"day", 24}} {
		if seconds%next.factor != 0 {
			break
		}
		name = next.name
		seconds /= next.factor
	}
	return wording.Count(seconds, name)
}

// NotTracked takes the place of the stock levels of an untracked SKU.
const NotTracked = "not tracked"

// FormatStock formats a stock level of a SKU, given the SKU's Tracked field.
func FormatStock(units int64, tracked *bool) string {
	if !api.IsTracked(tracked) {
		return NotTracked
	}
	return strconv.FormatInt(units, 10)
}

// FormatLimit formats a limit for which 0 means "no limit".
func FormatLimit(n int64) string {
	if n == 0 {
		return "no limit"
	}
	return strconv.FormatInt(n, 10)
}

// FormatTimeAgo formats the time from at until now in whole units, such as "3 hours ago".
func FormatTimeAgo(at api.Time, now time.Time) string {
	since := max(time.Second, now.Sub(at.Time()))
	for _, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		if since >= 2*unit || unit == time.Second {
			since = since.Truncate(unit)
			break
		}
	}
	return FormatSecondsInLargestUnit(int64(since/time.Second)) + " ago"
}
