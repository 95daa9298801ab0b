// Package wording formats numbers in messages for people.
package wording

import (
	"fmt"

	"github.com/dustin/go-humanize"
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
func Thousands(n int64) string { return humanize.Comma(n) }

// Size formats a number of bytes in decimal units with three digits, such as "640 MB" or "4.25 GB".
func Size[N ~int64 | ~uint64](bytes N) string { return humanize.BytesN(uint64(max(bytes, 0)), 3) }
