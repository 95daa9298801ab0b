// Package suggest finds the names that a user may have meant by a misspelled word.
package suggest

import (
	"slices"
	"strings"
)

const (
	// minTypedLength is the length of the shortest word that gets a suggestion. Shorter words are close to too many
	// names.
	minTypedLength = 3
	// minLengthForTwoTypos is the length from which a word may contain two typos instead of one.
	minLengthForTwoTypos = 8
	// prefixMatchScore ranks a match by prefix between a match with one typo and a match with two.
	prefixMatchScore = 1.5
)

// Closest returns the names that best match typed, in the order of names. Case is ignored. A name matches if typed is
// a prefix of it, or if the two differ by one typo (two typos in a long word). Closest returns nil if no name matches.
func Closest(typed string, names []string) []string {
	typed = strings.ToLower(typed)
	if len(typed) < minTypedLength {
		return nil
	}
	best := prefixMatchScore // the highest score that still matches
	if len(typed) >= minLengthForTwoTypos {
		best = 2
	}
	var closest []string
	for _, name := range names {
		lower := strings.ToLower(name)
		score := float64(editDistance(typed, lower))
		if strings.HasPrefix(lower, typed) {
			score = min(score, prefixMatchScore)
		}
		if score < best {
			best, closest = score, nil
		}
		if score == best && !slices.Contains(closest, name) {
			closest = append(closest, name)
		}
	}
	return closest
}

// editDistance counts the insertions, deletions, substitutions and swaps of adjacent bytes that turn a into b.
func editDistance(a, b string) int {
	d := make([][]int, len(a)+1) // d[i][j] is the distance between a[:i] and b[:j]
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			if i == 0 || j == 0 {
				d[i][j] = i + j
				continue
			}
			substitution := d[i-1][j-1]
			if a[i-1] != b[j-1] {
				substitution++
			}
			d[i][j] = min(substitution, d[i-1][j]+1, d[i][j-1]+1)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				d[i][j] = min(d[i][j], d[i-2][j-2]+1)
			}
		}
	}
	return d[len(a)][len(b)]
}
