package console

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	// namePartPattern matches a size such as 2XL, a number or a word, in an upper-case name. Only a number below 100
	// has decimals, so the size 10 in ART100.10 is a number of its own.
	namePartPattern = regexp.MustCompile(`\dX[SL]\b|\d{3,}|\d+(?:[.,]\d+)?|\pL+`)
	// letterSizePattern matches a size other than M. Its groups are the digit of 2XL, the letters X, and S or L.
	letterSizePattern = regexp.MustCompile(`^(?:(\d)X|(X*))([SL])$`)
)

// partKind orders the parts of two names that are not comparable otherwise.
type partKind int

const (
	numberPart partKind = iota
	letterSizePart
	wordPart
)

// namePart is a number, a letter size or a word in the name of a SKU.
type namePart struct {
	kind  partKind
	value float64 // The number, or the distance of a letter size from M.
	word  string
}

// sortBySize sorts items as a shop lists sizes: 7, 8, 10, 10.5, and S, M, L, XL.
func sortBySize[T any](items []T, skuOf func(T) string) {
	parts := make(map[string][]namePart, len(items))
	for _, item := range items {
		parts[skuOf(item)] = splitName(skuOf(item))
	}
	slices.SortFunc(items, func(first, second T) int {
		a, b := skuOf(first), skuOf(second)
		return cmp.Or(slices.CompareFunc(parts[a], parts[b], compareParts), cmp.Compare(a, b))
	})
}

func compareParts(a, b namePart) int {
	return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.value, b.value), cmp.Compare(a.word, b.word))
}

func splitName(sku string) (parts []namePart) {
	name := strings.ReplaceAll(strings.ToUpper(sku), "_", "-") // An underscore is not a word boundary in a pattern.
	for _, text := range namePartPattern.FindAllString(name, -1) {
		parts = append(parts, parsePart(text))
	}
	return parts
}

func parsePart(text string) namePart {
	if text == "M" {
		return namePart{kind: letterSizePart}
	}
	if match := letterSizePattern.FindStringSubmatch(text); match != nil {
		steps := 1 + len(match[2])
		if digit := match[1]; digit != "" {
			steps += int(digit[0] - '0')
		}
		if match[3] == "S" {
			steps = -steps
		}
		return namePart{kind: letterSizePart, value: float64(steps)}
	}
	if isNumber := text[0] >= '0' && text[0] <= '9'; isNumber {
		// The pattern admits only valid numbers, and a SKU is too short for an overflow.
		number, _ := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64)
		return namePart{kind: numberPart, value: number}
	}
	return namePart{kind: wordPart, word: text}
}
