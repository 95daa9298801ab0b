package stockfile

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/xuri/excelize/v2"

	"stockade/router/api"
)

// endOfSecondMillis is added to the time of a count or a restock that has no fractional seconds, because such a time
// means the end of its second.
const endOfSecondMillis = 999

// canonicalDateLayout is the layout of the dates that canonicalizeDate returns. Error messages show dates in this
// layout.
const canonicalDateLayout = "2 January 2006"

var (
	// dateAndTime captures the date and the optional time of day in a cell.
	dateAndTime = regexp.MustCompile(`^(\d+[-/.]\d+[-/.]\d+|\d+[ -]\pL+[ -]\d{4}|\pL+ \d+, \d{4})(?:,?[T ]+(.+))?$`)
	// twoDigitYear captures the day and month, and the year, of a date without a century.
	twoDigitYear = regexp.MustCompile(`^(\d\d?[/.]\d+[/.])(\d\d)$`)
	// serialDate matches a date that is written as a number of days, as spreadsheets store it.
	serialDate        = regexp.MustCompile(`^\d{5}([.,]\d+)?$`)
	fractionalSeconds = regexp.MustCompile(`:\d\d:\d\d[.,]\d`)

	// timeOfDayReplacer rewrites a time of day in upper case so that it fits timeOfDayLayouts.
	timeOfDayReplacer = strings.NewReplacer(" ", "", "\u202F", "", "UTC+", "+", "UTC", "Z", "GMT+", "+", "GMT", "Z", "UHR", "")

	// unambiguousDateLayouts do not depend on the dates parameter.
	unambiguousDateLayouts = []string{
		"2006-1-2", "2006/1/2", "2006.1.2", "2.1.2006",
		"2 Jan 2006", "2-Jan-2006", "2 January 2006", "Jan 2, 2006", "January 2, 2006",
	}
	dayFirstLayouts   = slices.Concat(unambiguousDateLayouts, []string{"2/1/2006", "2-1-2006"})
	monthFirstLayouts = slices.Concat(unambiguousDateLayouts, []string{"1/2/2006", "1-2-2006"})
	timeOfDayLayouts  = []string{
		"15:04:05Z07:00", "15:04Z07:00", "15:04:05Z0700", "15:04Z0700", "15:04:05Z07",
		"15:04:05", "15:04", "3:04:05PM", "3:04PM", "3PM",
	}
)

// canonicalizeDate returns the date in a cell in canonicalDateLayout, or an empty string if the cell has no valid date.
// The order, "dmy" or "mdy", matters only for dates that have slashes or dashes and end with the year.
func canonicalizeDate(cell, order string) string {
	date := dateAndTime.ReplaceAllString(cell, "$1")
	date = twoDigitYear.ReplaceAllString(date, "${1}20$2")
	layouts := monthFirstLayouts
	if order == "dmy" {
		layouts = dayFirstLayouts
	}
	for _, layout := range layouts {
		if parsed, err := time.Parse(layout, date); err == nil {
			return parsed.Format(canonicalDateLayout)
		}
	}
	return ""
}

// parseTime returns a cell as an RFC 3339 time, or describes why the cell is invalid or ambiguous. Two fields accept
// a date without a time of day: expected_at takes it as midnight, and happened_at returns it in the layout time.DateOnly.
func (t *table) parseTime(cell, field string) (value string, problem *cellProblem) {
	if serialDate.MatchString(cell) {
		days, _ := strconv.ParseFloat(strings.Replace(cell, ",", ".", 1), 64)
		cell = strings.TrimSuffix(serialDateToTime(days, false).Format(time.DateTime), " 00:00:00")
	}
	date, problem := t.parseInNotation(dateNotation, cell)
	if problem != nil {
		return "", problem
	}
	// An explicit order has no fallback, because a date that does not fit shows that the order is wrong.
	if order := t.ExplicitParameters["dates"]; order != "" {
		date = canonicalizeDate(cell, order)
	}
	timeOfDay := timeOfDayIn(cell)
	if timeOfDay == "" && field == "expected_at" {
		timeOfDay = "0:00"
	}
	if date != "" && timeOfDay == "" {
		if field == "happened_at" {
			day, _ := time.Parse(canonicalDateLayout, date) // The date has this layout.
			return day.Format(time.DateOnly), t.requireTimeZone()
		}
		if field == "counted_at" { // Midnight could put a count and a restock in the wrong order.
			return "", &cellProblem{text: "a date without a time: add the time of day"}
		}
		return "", &cellProblem{text: "a date without a time: add a time, such as 00:00"}
	}
	for _, layout := range timeOfDayLayouts {
		parsed, err := time.Parse(canonicalDateLayout+" "+layout, date+" "+timeOfDay)
		if err != nil {
			continue
		}
		if hasOffset := strings.Contains(layout, "Z"); hasOffset {
			return api.TimeOf(parsed).String(), nil
		}
		return t.applyTimeZone(parsed)
	}
	if dateAndTime.MatchString(cell) {
		return "", &cellProblem{text: "which is not a valid date and time"}
	}
	return "", &cellProblem{text: "but must be a date and time such as 2026-11-27 18:00"}
}

// toMovementTime returns the time of a count or a restock, given its cell and the result of parseTime. It reports a
// problem if the time is too early to be stored.
func toMovementTime(value, cell string) (at api.Time, problem *cellProblem) {
	_ = at.UnmarshalText([]byte(value)) // A time that cannot be represented stays 0.
	if at <= 0 {
		problem = &cellProblem{text: "but must be a time after 1970"}
	}
	if !fractionalSeconds.MatchString(cell) {
		at += endOfSecondMillis
	}
	return at, problem
}

// setArrival sets the time of a row's restock, given its cell and the result of parseTime. A date stands for the start
// of its day. A count of that day that is entered later then includes the restock, which may hide units but never adds
// them twice.
func (t *table) setArrival(r *Row, value, cell string) (problem *cellProblem) {
	day, isDate := StartOfDay(value, cmp.Or(t.timeZone, time.UTC))
	if !isDate {
		r.HappenedAt, problem = toMovementTime(value, cell)
		if problem == nil {
			t.markMidnightAsDate(r, value, cell)
		}
		return problem
	}
	r.ArrivalDay = day
	start := api.TimeOf(day).String()
	r.HappenedAt, problem = toMovementTime(start, start)
	return problem
}

// StartOfDay returns the first instant of a date such as 2026-11-27. It returns false for any other text.
func StartOfDay(date string, zone *time.Location) (time.Time, bool) {
	day, err := time.ParseInLocation(time.DateOnly, date, zone)
	if err == nil && day.Format(time.DateOnly) != date { // Daylight saving time skips this midnight.
		day = day.Add(time.Hour)
	}
	return day, err == nil
}

// markMidnightAsDate sets the ArrivalDay of a row whose cell has the time 00:00:00. value is the result of parseTime.
func (t *table) markMidnightAsDate(r *Row, value, cell string) {
	written, hasOffset, err := parseTimeOfDay(timeOfDayIn(cell))
	if err != nil || written.Format("15:04:05.000") != "00:00:00.000" {
		return
	}
	zone := t.timeZone
	if hasOffset {
		_, offset := written.Zone()
		zone = time.FixedZone(written.Format("-07:00"), offset)
	}
	at, _ := time.Parse(time.RFC3339, value) // The value has this layout.
	r.ArrivalDay = at.In(zone)
	r.arrivalHasOffset = hasOffset
}

// timeOfDayIn returns the time of day in a cell in a form that fits timeOfDayLayouts, or "" if the cell has none.
func timeOfDayIn(cell string) string {
	return timeOfDayReplacer.Replace(strings.ToUpper(dateAndTime.ReplaceAllString(cell, "$2")))
}

// parseTimeOfDay parses a result of timeOfDayIn. The date of the returned time has no meaning.
func parseTimeOfDay(text string) (at time.Time, hasOffset bool, err error) {
	for _, layout := range timeOfDayLayouts {
		if at, err = time.Parse(layout, text); err == nil {
			return at, strings.Contains(layout, "Z"), nil
		}
	}
	return at, false, err
}

// requireTimeZone loads the zone of the time_zone parameter. It reports a problem if no zone is set.
func (t *table) requireTimeZone() *cellProblem {
	if t.timeZone == nil {
		name := t.resolveAndRecordParameter("time_zone", "", "the file has times without a time zone")
		t.timeZone, _ = time.LoadLocation(name) // The caller has validated the parameter.
	}
	if t.ExplicitParameters["time_zone"] == "" || t.timeZone == nil {
		return &cellProblem{
			text: "which needs a time zone such as Europe/Berlin: choose the file's time zone",
			hint: api.NewHint("time_zone", "ZONE"),
		}
	}
	return nil
}

// applyTimeZone interprets a wall-clock time in the zone of the time_zone parameter, and returns it in RFC 3339 format.
// It reports a problem if no zone is set, or if the time does not occur exactly once in that zone.
func (t *table) applyTimeZone(wall time.Time) (value string, problem *cellProblem) {
	if problem := t.requireTimeZone(); problem != nil {
		return "", problem
	}
	year, month, day := wall.Date()
	local := time.Date(year, month, day, wall.Hour(), wall.Minute(), wall.Second(), wall.Nanosecond(), t.timeZone)
	showsWallTime := func(at time.Time) bool { return at.Format(time.DateTime) == wall.Format(time.DateTime) }
	if !showsWallTime(local) || showsWallTime(local.Add(time.Hour)) || showsWallTime(local.Add(-time.Hour)) {
		return "", &cellProblem{text: "which falls in a daylight saving time change in " + t.timeZone.String() + ": add a UTC offset, such as +01:00"}
	}
	return api.TimeOf(local).String(), nil
}

// serialDateToTime converts a spreadsheet's number of days to a time, rounded to the second.
func serialDateToTime(days float64, uses1904Epoch bool) time.Time {
	at, _ := excelize.ExcelDateToTime(days, uses1904Epoch) // It fails only for negative numbers.
	return at.Round(time.Second)
}
