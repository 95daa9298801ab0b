// Package wording formats numbers in messages for people.
package wording

import (
	"fmt"
	"strconv"
)

// Count formats a number with the singular or plural of a regular noun, such as "1 unit" or "2 units".
func Count[N ~int | ~int64 | ~uint64](n N, noun string) string {
	return fmt.Sprintf("%d %s", n, ByCount(n, noun, noun+"s"))
}

// ByCount returns the form of a word that agrees with a number, such as "was" or "were".
func ByCount[N ~int | ~int64 | ~uint64](n N, singular, plural string) string {
	if n == 1 {
		return singular
	}
	return plural
}

// Thousands formats a number with commas as thousands separators.
func Thousands(n int64) string {
	text := strconv.FormatInt(n, 10)
	for at := len(text) - 3; at > 0 && text[at-1] != '-'; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

// Size formats a number of bytes in decimal units, such as "12 kB", "64 MB" or "4.0 GB".
func Size[N ~int64 | ~uint64](bytes N) string {
	switch {
	case bytes < 1e3:
		return Count(bytes, "byte")
	case bytes < 1e6:
		return fmt.Sprintf("%d kB", bytes/1e3)
	case bytes < 1e9:
		return fmt.Sprintf("%d MB", bytes/1e6)
	}
	return fmt.Sprintf("%.1f GB", float64(bytes)/1e9)
}
