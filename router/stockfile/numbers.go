package stockfile

import (
	"cmp"
	"math"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"stockade/router/api"
)

var (
	// decimalPointNumber matches a number with an optional decimal point, and captures the sign, the integer part and
	// the fraction. Commas or spaces may separate the thousands. Commas may also separate pairs of digits, as in India.
	decimalPointNumber = regexp.MustCompile(`^\+?(-?)(\d+|[1-9]\d{0,2}(?:(?:,\d{2})*(?:,\d{3})+|(?: \d{3})+))(?:\.(\d*))?$`)
	// scientificNumber matches a number such as 1.2E+03, and captures the integer part, the fraction and the exponent.
	// Spreadsheets shorten large numbers in this way, and may drop their last digits.
	scientificNumber = regexp.MustCompile(`^\+?(-?\d+)(?:[.,](\d+))?[eE]([+-]?\d+)$`)
	// accountingNegative matches a negative number that is written as (3) or 3-, and captures its digits. The German
	// "3,-" is a whole amount of money, and does not match.
	accountingNegative = regexp.MustCompile(`^(?:\((\d[\d., ]*)\)|(\d(?:[\d., ]*\d)?) ?-)$`)
	// integerBelowThousand matches an integer other than zero that is too small for a thousands separator.
	integerBelowThousand = regexp.MustCompile(`^-?0*[1-9]\d{0,2}$`)

	// numberSymbolReplacer replaces the Unicode minus sign with a hyphen, and Swiss thousands separators with spaces.
	numberSymbolReplacer      = strings.NewReplacer("\u2212", "-", "'", " ", "’", " ")
	pointCommaSwapper         = strings.NewReplacer(".", ",", ",", ".")
	thousandsSeparatorRemover = strings.NewReplacer(",", "", " ", "")
)

// isPlainInteger reports whether the text is a whole number in canonical form, without a sign. Most numbers are, and they
// mean the same in every notation.
func isPlainInteger(text string) bool {
	for i := range len(text) {
		if text[i] < '0' || text[i] > '9' {
			return false
		}
	}
	return text == "0" || text != "" && text[0] != '0'
}

// canonicalizeDecimal parses a number whose decimal mark is "point" or "comma". It returns the number in canonical
// form, which has no thousands separators, no redundant zeros, and a point only before a fraction. It returns an empty
// string if the text is not a number.
func canonicalizeDecimal(text, mark string) string {
	if text == "" || isPlainInteger(text) {
		return text
	}
	// NFKC converts full-width digits and all kinds of spaces to ASCII.
	text = numberSymbolReplacer.Replace(norm.NFKC.String(strings.TrimSpace(text)))
	if match := accountingNegative.FindStringSubmatch(text); match != nil {
		text = "-" + match[1] + match[2]
	}
	if mark == "comma" {
		text = pointCommaSwapper.Replace(text)
	}
	match := decimalPointNumber.FindStringSubmatch(text)
	if match == nil {
		return ""
	}
	sign := match[1]
	integer := cmp.Or(strings.TrimLeft(thousandsSeparatorRemover.Replace(match[2]), "0"), "0")
	fraction := strings.TrimRight(match[3], "0")
	if fraction == "" {
		return sign + integer
	}
	return sign + integer + "." + fraction
}

// isNumber reports whether the text is a number with either decimal mark.
func isNumber(text string) bool {
	return canonicalizeDecimal(text, "point") != "" || canonicalizeDecimal(text, "comma") != ""
}

// roundStoredNumber rounds a number that a program has stored to nine decimals, which removes floating-point noise. It
// returns integers, very large numbers and other text unchanged.
func roundStoredNumber(stored string) string {
	value, err := strconv.ParseFloat(stored, 64)
	if err == nil && math.Abs(value) < 1<<53 && strings.ContainsAny(stored, ".eE") {
		return canonicalizeDecimal(strconv.FormatFloat(value, 'f', 9, 64), "point")
	}
	return stored
}

// formatWithUnambiguousPoint formats a stored number so that its decimal point cannot be mistaken for a thousands
// separator. For example, 1.234 becomes 1.2340.
func formatWithUnambiguousPoint(stored string) string {
	number := roundStoredNumber(stored)
	if strings.Contains(number, ".") && canonicalizeDecimal(number, "comma") != "" {
		return number + "0"
	}
	return number
}

// parseInteger returns a cell as a whole number in canonical form, or describes why the cell is invalid.
func (t *table) parseInteger(cell string) (digits string, problem *cellProblem) {
	if isPlainInteger(cell) {
		return cell, nil
	}
	if match := scientificNumber.FindStringSubmatch(cell); match != nil {
		return expandScientific(match[1], match[2], match[3])
	}
	digits, problem = t.parseInNotation(decimalNotation, cell)
	if strings.Contains(digits, ".") {
		problem = &cellProblem{text: "but must be a whole number"}
		if withPoint := canonicalizeDecimal(cell, "point"); withPoint != "" && !strings.Contains(withPoint, ".") {
			problem.text += ". If it means " + withPoint + ", choose the point as the decimal separator"
			problem.cause = "other decimal separator"
			problem.hint = api.NewHint("decimal", "point")
		}
		return "", problem
	}
	if digits == "" && problem == nil {
		return "", &cellProblem{text: "which is not a number"}
	}
	return digits, problem
}

// expandScientific converts the parts of a number in scientific notation to a whole number. It reports a problem unless
// all digits of that number are written out.
func expandScientific(integer, fraction, exponent string) (digits string, problem *cellProblem) {
	shift, err := strconv.Atoi(exponent)
	if err != nil || shift < 0 || shift > len(fraction) || strings.Trim(fraction[shift:], "0") != "" {
		return "", &cellProblem{text: "which may have been rounded: in the original workbook, format the column as a number without decimals"}
	}
	return canonicalizeDecimal(integer+fraction[:shift], "point"), nil
}
