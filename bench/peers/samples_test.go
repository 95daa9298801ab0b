package peers

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// maxDigits limits the significant digits of a figure, however small its spread is.
const maxDigits = 3

// samples contains the value of a measurement in each round.
type samples []float64

func (s samples) median() float64 {
	v := slices.Sorted(slices.Values(s))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// String formats the median, and the range if there was more than one round.
func (s samples) String() string {
	if len(s) == 1 {
		return s.format(s[0])
	}
	return fmt.Sprintf("%s (%s–%s)", s.format(s.median()), s.format(slices.Min(s)), s.format(slices.Max(s)))
}

// format formats a value with the digits that the samples support. The last digit is the first one that is uncertain,
// and the uncertainty is half of the range. A wide range still leaves one digit of the smallest sample.
func (s samples) format(value float64) string {
	lowest, highest := slices.Min(s), slices.Max(s)
	place := leadingPlace(s.median()) - (maxDigits - 1)
	if highest > lowest {
		place = max(place, min(leadingPlace((highest-lowest)/2), leadingPlace(lowest)))
	}
	return formatToPlace(value, place)
}

// leadingPlace returns the power of ten of a number's first digit. It returns 0 for zero.
func leadingPlace(value float64) int {
	if value == 0 {
		return 0
	}
	return int(math.Floor(math.Log10(math.Abs(value))))
}

// formatToPlace rounds a value to a power of ten, and separates its thousands with commas.
func formatToPlace(value float64, place int) string {
	step := math.Pow10(place)
	text := strconv.FormatFloat(math.Round(value/step)*step, 'f', max(0, -place), 64)
	whole, _, _ := strings.Cut(text, ".")
	for at := len(whole) - 3; at > 0 && text[at-1] != '-'; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

func TestSamplesShowOnlySupportedDigits(t *testing.T) {
	for want, values := range map[string]samples{
		"1.13 (1.10–1.13)":          {1.1012, 1.1296, 1.1333},
		"1.9 (1.8–2.2)":             {1.84, 1.87, 2.21},
		"0.91 (0.88–1.01)":          {0.88, 0.91, 1.01},
		"9,000 (7,000–9,000)":       {7100, 8600, 9400},
		"415,000 (412,000–420,000)": {412_345, 414_600, 419_999},
		"12 (4–300)":                {4.2, 12.4, 300},
		"0.00 (0.00–0.00)":          {0, 0},
		"1.00 (1.00–1.00)":          {1, 1},
		"-250 (-260–-230)":          {-260, -250, -230},
		"1,230":                     {1234.5},
	} {
		if got := values.String(); got != want {
			t.Errorf("%v was formatted as %s, want %s", []float64(values), got, want)
		}
	}
}
