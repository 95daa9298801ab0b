package stockfile

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // images and Windows have no zones

	"github.com/xuri/excelize/v2"
	"golang.org/x/text/unicode/norm"

	"stockade/router/api"
)

// notation is how numbers or days are written. There are two ways, and some cells can be read in both.
type notation struct {
	parameter, first, second string
	read                     func(cell, way string) string // "": it can't be read so
}

var decimals, dates = notation{"decimal", "point", "comma", figure}, notation{"dates", "dmy", "mdy", day}

// settleNotation finds the way if a cell depends on it, as 1,200 and 1/5/2027 do: by the cells that can be read in one way only.
func (t *table) settleNotation(n notation, columns []*column) {
	var first, second, points, leftover bool // some cell can be read in that way only; a doubted one has a point, or no 000
	doubted := ""
	for _, c := range columns {
		for _, cell := range c.cells {
			a, b := n.read(cell, n.first), n.read(cell, n.second)
			if t.separator == "" && cell == unambiguous(a) { // a stored number does not tell how texts beside it are written
				continue
			}
			first, second = first || a != "" && b == "", second || a == "" && b != ""
			if a != b && a != "" && b != "" {
				doubted, points, leftover = cell, points || strings.Contains(cell, "."), leftover || strings.Contains(b, ".")
			}
		}
	}
	way, reason := "", doubted+" is ambiguous, and no other cell shows the format"
	commas := n.parameter == "decimal" && !points && !first && !second
	plainToo := commas && slices.ContainsFunc(columns, func(c *column) bool { return c.units() && c.some(small.MatchString) })
	unopposed := func(way string) bool { // by a column that means nothing, such as prices
		return commas && !slices.ContainsFunc(t.columns, func(c *column) bool { return c.number != "" && figure(c.number, way) == "" })
	}
	switch {
	case doubted == "":
		return
	case first != second:
		way, reason = either(first, n.first, n.second), "other cells in the file are valid only in this format"
	case unopposed("comma") && t.separator == "semicolon" && !plainToo:
		way, reason = "comma", "the columns are separated by semicolons"
	case unopposed("point") && t.separator != "semicolon" && (plainToo || t.separator == "comma" && leftover):
		way, reason = "point", "commas appear only in numbers with four or more digits"
	}
	t.ways[n.parameter] = t.settle(n.parameter, way, reason,
		option{Value: n.first, Result: doubted + " is " + n.read(doubted, n.first)}, option{Value: n.second, Result: doubted + " is " + n.read(doubted, n.second)})
}

// inNotation reads a cell in the way of the file, or in the only one that it has, or says that this must be chosen.
func (t *table) inNotation(n notation, cell string) (value, wrong string) {
	a, b := n.read(cell, n.first), n.read(cell, n.second)
	if a != b && a != "" && b != "" && t.ways[n.parameter] == "" {
		return "", "which could mean " + a + " or " + b + ": " + choose(n.parameter, []option{{Value: n.first}, {Value: n.second}})
	}
	return either(t.ways[n.parameter] == n.second, cmp.Or(b, a), cmp.Or(a, b)), ""
}

var (
	// pointed is a number with a decimal point. Thousands are divided by commas or by spaces, in India also in twos.
	pointed = regexp.MustCompile(`^\+?(-?)(\d+|[1-9]\d{0,2}(?:(?:,\d{2})*(?:,\d{3})+|(?: \d{3})+))(?:\.(\d*))?$`)
	// exponent is how spreadsheets shorten large numbers, maybe without their last digits.
	exponent = regexp.MustCompile(`^\+?(-?\d+)(?:[.,](\d+))?[eE]([+-]?\d+)$`)
	small    = regexp.MustCompile(`^-?0*[1-9]\d{0,2}$`)

	spaces   = strings.NewReplacer("\u2212", "-", "'", " ", "’", " ")
	swapped  = strings.NewReplacer(".", ",", ",", ".")
	dividers = strings.NewReplacer(",", "", " ", "")
)

// figure reads a number with a decimal point or comma, and gives it with a point, and only if it needs one; "": it is none.
func figure(text, decimal string) string {
	if text == "" || text[0] != '0' && strings.Trim(text, "0123456789") == "" {
		return text
	}
	text = spaces.Replace(norm.NFKC.String(strings.TrimSpace(text))) // full-width digits, and spaces of any kind
	if decimal == "comma" {
		text = swapped.Replace(text)
	}
	m := pointed.FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	return m[1] + strings.TrimSuffix(cmp.Or(strings.TrimLeft(dividers.Replace(m[2]), "0"), "0")+"."+strings.TrimRight(m[3], "0"), ".")
}

func isFigure(text string) bool { return figure(text, "point") != "" || figure(text, "comma") != "" }

// exact is a number that a program has stored, without the noise of its arithmetic.
func exact(number string) string {
	if f, err := strconv.ParseFloat(number, 64); err == nil && max(f, -f) < 1<<53 && strings.ContainsAny(number, ".eE") {
		return figure(strconv.FormatFloat(f, 'f', 9, 64), "point")
	}
	return number
}

// unambiguous writes a stored number so that its point can't be taken for a divider of thousands.
func unambiguous(number string) string {
	number = exact(number)
	return either(strings.Contains(number, ".") && figure(number, "comma") != "", number+"0", number)
}

// number gives a cell as a whole number, or says what is wrong with it.
func (t *table) number(text string) (digits, wrong string) {
	if m := exponent.FindStringSubmatch(text); m != nil {
		if behind, err := strconv.Atoi(m[3]); err == nil && behind >= 0 && behind <= len(m[2]) && strings.Trim(m[2][behind:], "0") == "" {
			return figure(m[1]+m[2][:behind], "point"), "" // no digit is missing
		}
		return "", "which may have been rounded: format the column as a number without decimals"
	}
	if digits, wrong = t.inNotation(decimals, text); strings.Contains(digits, ".") {
		whole := figure(text, "point") // with the other mark
		return "", "but must be a whole number" + either(whole == "" || strings.Contains(whole, "."), "", ". If it means "+whole+", specify decimal=point")
	}
	return digits, either(digits+wrong == "", "which is not a number", wrong)
}

var (
	dated   = regexp.MustCompile(`^(\d+[-/.]\d+[-/.]\d+|\d+[ -]\pL+[ -]\d{4}|\pL+ \d+, \d{4})(?:,?[T ]+(.+))?$`)
	century = regexp.MustCompile(`^(\d\d?[/.]\d+[/.])(\d\d)$`)
	serial  = regexp.MustCompile(`^\d{5}([.,]\d+)?$`) // days, as spreadsheets count them
	clocks  = strings.NewReplacer(" ", "", "\u202F", "", "UTC+", "+", "UTC", "Z", "GMT+", "+", "GMT", "Z", "UHR", "")
)

// lastMillisecond is added to the time of a count that has no fractionalSeconds, which means the end of its second.
const lastMillisecond = 999

var fractionalSeconds = regexp.MustCompile(`:\d\d:\d\d[.,]\d`)

// day reads the day of a time, whose order matters where it has slashes or dashes and the year is last.
func day(text, order string) string {
	text = century.ReplaceAllString(dated.ReplaceAllString(text, "$1"), "${1}20$2")
	const always = "2006-1-2|2006/1/2|2006.1.2|2.1.2006|2 Jan 2006|2-Jan-2006|2 January 2006|Jan 2, 2006|January 2, 2006|"
	for layout := range strings.SplitSeq(always+either(order == "dmy", "2/1/2006|2-1-2006", "1/2/2006|1-2-2006"), "|") {
		if at, err := time.Parse(layout, text); err == nil {
			return at.Format("2 January 2006")
		}
	}
	return ""
}

// moment gives a cell as a time in RFC 3339, or says why it may mean several. A day alone is enough for what is expected.
func (t *table) moment(text, field string) (value, wrong string) {
	if days, _ := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64); serial.MatchString(text) {
		text = strings.TrimSuffix(dateOf(days, false).Format(time.DateTime), " 00:00:00")
	}
	date, wrong := t.inNotation(dates, text)
	if order := t.Chosen["dates"]; order != "" { // a day that does not fit shows that it is the wrong one
		date = day(text, order)
	}
	clock := cmp.Or(clocks.Replace(strings.ToUpper(dated.ReplaceAllString(text, "$2"))), either(field == "expected_at", "0:00", ""))
	if wrong != "" || date != "" && clock == "" {
		return "", cmp.Or(wrong, "a date without a time: add a time, such as 00:00")
	}
	for layout := range strings.FieldsSeq("15:04:05Z07:00 15:04Z07:00 15:04:05Z0700 15:04Z0700 15:04:05Z07 15:04:05 15:04 3:04:05PM 3:04PM 3PM") {
		if at, err := time.Parse("2 January 2006 "+layout, date+" "+clock); err == nil && strings.Contains(layout, "Z") {
			return api.TimeOf(at).String(), ""
		} else if err == nil {
			return t.inZone(at)
		}
	}
	return "", either(dated.MatchString(text), "which is not a valid date and time", "but must be a date and time such as 2026-11-27 18:00")
}

// inZone gives the moment at which the clocks of the zone that was chosen show a time.
func (t *table) inZone(wall time.Time) (value, wrong string) {
	if t.zone == nil {
		t.zone, _ = time.LoadLocation(t.settle("time_zone", "", "the file has times without a time zone")) // the parameter was checked
	}
	at := time.Date(wall.Year(), wall.Month(), wall.Day(), wall.Hour(), wall.Minute(), wall.Second(), wall.Nanosecond(), cmp.Or(t.zone, time.UTC))
	shows := func(at time.Time) bool { return at.Format(time.DateTime) == wall.Format(time.DateTime) }
	if t.Chosen["time_zone"] == "" || t.zone == nil {
		return "", "which needs a time zone such as Europe/Berlin: specify time_zone=ZONE"
	} else if !shows(at) || shows(at.Add(time.Hour)) || shows(at.Add(-time.Hour)) {
		return "", "which falls in a daylight saving time change in " + t.zone.String() + ": add a UTC offset, such as +01:00"
	}
	return api.TimeOf(at).String(), ""
}

// dateOf is the time of the days that a spreadsheet counts.
func dateOf(days float64, from1904 bool) time.Time {
	at, _ := excelize.ExcelDateToTime(days, from1904) // they are not negative
	return at.Round(time.Second)
}
