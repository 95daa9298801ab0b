package search

import (
	"strings"

	"stockade/internal/manual"
)

// excerpt returns the text that a result shows for an entry. It has no effect on the ranking.
//
// A label says nothing about the subject, so it is shown only if nothing else in its section matches the query. A section
// without other passages, such as the title of a runbook, shows a passage of the section that follows.
func (x *index) excerpt(entryIndex int, terms []string, cache termCache) string {
	e := x.entries[entryIndex]
	scores := x.passageScores(e, terms, cache)
	titleScore := x.sumRarities(terms, cache.termsOf(e.Heading+" "+e.Summary))
	best := bestPassage(e.Passages, scores)
	if onlyLabelsCanMatch := titleScore == 0 && (best < 0 || scores[best] == 0); onlyLabelsCanMatch {
		for i, passage := range e.Passages {
			if scores[i] > 0 {
				return passage.Text
			}
		}
	}
	if best >= 0 {
		return withContinuation(e.Passages[best:])
	}
	if next := entryIndex + 1; next < len(x.entries) && x.entries[next].page == e.page {
		return x.excerpt(next, terms, cache)
	}
	return ""
}

// bestPassage returns the index of the passage with the highest score, or -1 if all passages are labels. In a tie, text
// wins over code, and then the first passage wins.
func bestPassage(passages []manual.Passage, scores []float64) int {
	best := -1
	for i, passage := range passages {
		if passage.IsLabel {
			continue
		}
		if best < 0 || scores[i] > scores[best] || (scores[i] == scores[best] && passages[best].IsCode && !passage.IsCode) {
			best = i
		}
	}
	return best
}

// withContinuation returns the text of the first passage. If that text only introduces a command, a list or a table, the
// next passage is added.
func withContinuation(passages []manual.Passage) string {
	if len(passages) > 1 && strings.HasSuffix(passages[0].Text, ":") {
		return passages[0].Text + " " + passages[1].Text
	}
	return passages[0].Text
}
