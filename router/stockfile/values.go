package stockfile

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // images and Windows have no zones

	"github.com/go-json-experiment/json/jsontext"
	"github.com/xuri/excelize/v2"

	"stockade/router/api"
)

// What spreadsheets and people write for yes and no.
var (
	yes = strings.Fields("true 1 yes y wahr ja vrai oui verdadero si vero waar x on ✓ ✔ ☑")
	no  = strings.Fields("false 0 no n falsch nein faux non falso onwaar nee off ✗ ✘ ☐")
)

// flag gives a cell as true or false, or says what is wrong with it.
func flag(text string) (value, wrong string) {
	word := strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(text, stored)), "í", "i")
	if slices.Contains(yes, word) || slices.Contains(no, word) {
		return strconv.FormatBool(slices.Contains(yes, word)), ""
	}
	return "", "but must be true or false"
}

// object gives a cell as a JSON object in canonical form; anything else becomes a text, which the API refuses.
func object(text string) string {
	value := jsontext.Value(text)
	if value.Canonicalize(jsontext.CanonicalizeRawInts(false), jsontext.CanonicalizeRawFloats(false)) != nil {
		return quote(text)
	}
	return string(value)
}

// quote is a text as JSON.
func quote(text string) string {
	encoded, _ := jsontext.AppendQuote(nil, text) // what is not UTF-8 is replaced
	return string(encoded)
}

var (
	dated  = regexp.MustCompile(`^(\d{4}|\d{1,2})([-/.])(\d{1,2})[-/.](\d{4}|\d{1,2})(?:,?[T ]+(.+))?$`)
	serial = regexp.MustCompile(`^\d{5}([.,]\d+)?$`) // days, as spreadsheets count them
	clocks = strings.NewReplacer(" ", "", "\u202F", "", "UTC+", "+", "UTC", "Z", "GMT+", "+", "GMT", "Z", "UHR", "")
)

// settleDates finds whether the day or the month is first, if the file has dates such as 1/5/2027.
func (t *table) settleDates() {
	var dayFirst, monthFirst bool
	var doubted []string
	for _, c := range t.columns {
		for _, text := range either(kinds[c.field] == isTime, c.cells, nil) {
			if m := dated.FindStringSubmatch(text); m != nil && len(m[1]) < 4 && m[2] != "." {
				first, _ := strconv.Atoi(m[1])
				second, _ := strconv.Atoi(m[3])
				if dayFirst, monthFirst = dayFirst || first > 12, monthFirst || second > 12; doubted == nil || first != second {
					doubted = m
				}
			}
		}
	}
	if doubted == nil {
		return
	}
	p := api.ImportPart{Parameter: "dates", Value: either(monthFirst, "mdy", "dmy"), Reason: "there are only twelve months"}
	for _, order := range []string{"dmy", "mdy"} {
		if day, ok := dayOf(doubted, order); ok {
			p.Options = append(p.Options, option(order, doubted[0]+" is "+day.Format("2 January 2006")))
		}
	}
	if dayFirst == monthFirst && (dayFirst || len(p.Options) == 2 && p.Options[0].Result != p.Options[1].Result) {
		p.Value, p.Reason, p.Asked = "", "nothing tells day and month apart", true
	}
	t.dates = t.settle(p)
}

// dayOf reads the day that dated has found.
func dayOf(m []string, order string) (time.Time, bool) {
	year, month, day := m[4], m[3], m[1]
	if len(m[1]) == 4 {
		year, day = day, year
	} else if order == "mdy" && m[2] != "." {
		month, day = day, month
	}
	at, err := time.Parse("2006-1-2", either(len(year) == 2, "20", "")+year+"-"+month+"-"+day)
	return at, err == nil
}

// moment gives a cell as a time in RFC 3339, or says why it may mean several. A day alone is enough for what is expected.
func (t *table) moment(text, field string) (value, wrong string) {
	if text = strings.TrimPrefix(text, stored); serial.MatchString(text) {
		days, _ := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64) // it is a number
		text = dateOf(days, false, false)
	}
	m := dated.FindStringSubmatch(text)
	if m == nil || m[2] == "-" && len(m[1]+m[4]) < 5 { // 27-01-13 has no order
		return "", "but must be a time such as 2026-11-27 18:00"
	}
	day, exists := dayOf(m, t.dates.Value)
	switch {
	case t.dates.Asked && len(m[1]) < 4 && m[2] != ".":
		return "", "which does not tell day and month apart: choose with dates=dmy or dates=mdy"
	case m[5] == "" && field == "expected_at":
		m[5] = "0:00"
	case m[5] == "":
		return "", "a day without a time: write one behind it, such as 00:00"
	}
	for _, layout := range []string{"15:04:05Z07:00", "15:04Z07:00", "15:04:05Z0700", "15:04Z0700", "15:04:05Z07", "15:04:05", "15:04", "3:04:05PM", "3:04PM", "3PM"} {
		at, err := time.Parse("2006-01-02 "+layout, day.Format("2006-01-02 ")+clocks.Replace(strings.ToUpper(m[5])))
		if err == nil && exists && strings.Contains(layout, "Z") {
			return api.TimeOf(at).String(), ""
		} else if err == nil && exists {
			return t.inZone(at)
		}
	}
	return "", "which is no time that exists"
}

// inZone gives the moment at which the clocks of the zone that was chosen show a time.
func (t *table) inZone(wall time.Time) (value, wrong string) {
	if t.zone == nil {
		name := t.settle(api.ImportPart{Parameter: "time_zone", Reason: "a time of the file has none", Asked: true}).Value
		if t.zone, _ = time.LoadLocation(name); name == "" {
			t.zone = nil
			return "", "which has no time zone: choose with time_zone=Europe/Berlin or another"
		}
	}
	at := time.Date(wall.Year(), wall.Month(), wall.Day(), wall.Hour(), wall.Minute(), wall.Second(), wall.Nanosecond(), t.zone)
	shows := func(at time.Time) bool { return at.Format(time.DateTime) == wall.Format(time.DateTime) }
	if !shows(at) || shows(at.Add(time.Hour)) || shows(at.Add(-time.Hour)) {
		return "", "when the clocks of " + t.zone.String() + " are changed: write it with an offset, such as +01:00"
	}
	return api.TimeOf(at).String(), ""
}

// dateOf writes the days that a spreadsheet counts. Midnight is only a day unless the clock is shown.
func dateOf(days float64, from1904, clock bool) string {
	at, _ := excelize.ExcelDateToTime(days, from1904) // they are not negative
	text := at.Round(time.Second).Format(time.DateTime)
	if clock {
		return text
	}
	return strings.TrimSuffix(text, " 00:00:00")
}
