package stockfile

import (
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"stockade/router/api"
)

var (
	// pointed is a number with a decimal point. Thousands are divided by commas or by spaces, in India also in twos.
	pointed = regexp.MustCompile(`^\+?(-?)(\d+|[1-9]\d{0,2}(?:(?:,\d{2})*(?:,\d{3})+|(?: \d{3})+))(?:\.(\d*))?$`)
	// exponent is how spreadsheets shorten large numbers, maybe without their last digits.
	exponent = regexp.MustCompile(`^\+?(-?\d+)(?:[.,](\d+))?[eE]([+-]?\d+)$`)

	spaces  = strings.NewReplacer("\u2212", "-", "'", " ", "’", " ")
	swapped = strings.NewReplacer(".", ",", ",", ".")
)

// figure reads a number with a decimal point or comma, and gives it with a point, and only if it needs one; "": it is none.
func figure(text, decimal string) string {
	if len(text) < 16 && text != "" && text[0] != '0' && strings.Trim(text, "0123456789") == "" {
		return text
	}
	if value, exact := strings.CutPrefix(text, stored); exact {
		text, decimal = value, "point"
	}
	if text = spaces.Replace(norm.NFKC.String(strings.TrimSpace(text))); decimal == "comma" { // full-width digits, and spaces of any kind
		text = swapped.Replace(text)
	}
	m := pointed.FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	digits := strings.TrimLeft(strings.NewReplacer(",", "", " ", "").Replace(m[2]), "0")
	if digits == "" {
		digits = "0"
	}
	return m[1] + strings.TrimSuffix(digits+"."+strings.TrimRight(m[3], "0"), ".")
}

func isFigure(text string) bool { return figure(text, "point") != "" || figure(text, "comma") != "" }

// settleDecimal finds the decimal mark if a number depends on it, as 1,200 does: by the other numbers, or else by the separator.
func (t *table) settleDecimal() {
	var point, comma, small, leftover bool
	doubted := ""
	for _, c := range t.columns {
		for _, text := range either(kinds[c.field] == isNumber, c.cells, nil) {
			with, other := figure(text, "point"), figure(text, "comma")
			point, comma = point || other == "" && with != "", comma || with == "" && other != ""
			small = small || with == other && with != "" && with != "0" && len(with) < 4 && c.units()
			if with != other && with != "" && other != "" {
				doubted, leftover = text, leftover || strings.Contains(other, ".")
			}
		}
	}
	if doubted == "" {
		return
	}
	p := api.ImportPart{Parameter: "decimal", Value: "point", Reason: "other numbers of the file have it"}
	switch commas := strings.Contains(doubted, ",") && !point && !comma; {
	case point != comma:
		p.Value = either(point, "point", "comma")
	case commas && t.separator == "semicolon" && !small:
		p.Value, p.Reason = "comma", "semicolons separate the columns"
	case commas && t.separator != "semicolon" && (small || leftover && t.separator == "comma"):
		p.Reason = "only numbers of four digits and more have a comma"
	default:
		p.Value, p.Reason, p.Asked = "", "no other number shows whether the mark in "+doubted+" divides thousands", true
	}
	p.Options = []api.ImportOption{option("point", doubted+" is "+figure(doubted, "point")), option("comma", doubted+" is "+figure(doubted, "comma"))}
	t.decimal = t.settle(p)
}

// number gives a cell as a whole number, or says what is wrong with it.
func (t *table) number(text string) (digits, wrong string) {
	if m := exponent.FindStringSubmatch(text); m != nil {
		if behind, err := strconv.Atoi(m[3]); err == nil && behind >= 0 && behind <= len(m[2]) && strings.Trim(m[2][behind:], "0") == "" {
			return figure(m[1]+m[2][:behind], "point"), "" // no digit is missing
		}
		return "", "which may be rounded: format the column as a number without decimals"
	}
	digits, other := figure(text, "point"), figure(text, "comma")
	switch {
	case digits == "" && other == "":
		return "", "which is no number"
	case digits == "" || other != "" && t.decimal.Value == "comma":
		digits = other
	case other != "" && other != digits && t.decimal.Asked:
		return "", "which may be " + either(strings.Contains(text, ","), digits+" or "+other, other+" or "+digits) + ": choose with decimal=point or decimal=comma"
	}
	if strings.Contains(digits, ".") {
		whole := figure(text, "point") // with the other mark
		return "", "but must be a whole number" + either(whole == "" || strings.Contains(whole, "."), "", ". If it is "+whole+", choose with decimal=point")
	}
	return digits, ""
}

// exact is a number that a program has stored, without the noise of its arithmetic.
func exact(number string) string {
	const most = 1 << 53 // whole numbers below are exact
	if f, err := strconv.ParseFloat(number, 64); err == nil && f < most && f > -most && strings.ContainsAny(number, ".eE") {
		return figure(strconv.FormatFloat(f, 'f', 9, 64), "point")
	}
	return number
}
