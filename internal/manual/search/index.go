package search

import (
	"maps"
	"math"
	"path"
	"slices"
	"strings"

	"stockade/internal/manual"
)

// These are the usual parameters of BM25, with a weaker penalty for length, because long sections are often tables.
const (
	saturation    = 1.2
	lengthPenalty = 0.6
)

// A term outside the running text counts as this many occurrences, whatever the length of the section.
const (
	headingWeight = 5
	titleWeight   = 1
)

// entry is a section in the index.
type entry struct {
	manual.Section
	page  string
	title string
}

// posting is the score that one term adds to one entry, before the rarity of the term is considered.
type posting struct {
	entry int
	score float64
}

type index struct {
	entries  []entry
	postings map[string][]posting
	tokens   []string // tokens lists the words and names of the manual, sorted and in lower case.
}

// newIndex indexes Markdown pages, which are given by their names in the manual.
func newIndex(pages map[string][]byte) *index {
	x := &index{postings: make(map[string][]posting)}
	for _, name := range slices.Sorted(maps.Keys(pages)) {
		sections := manual.Sections(pages[name])
		for _, section := range sections {
			if path.Dir(name) == "runbooks" { // A row of a runbook starts with a finding, which it does not define.
				for i := range section.Passages {
					section.Passages[i].Subject = ""
				}
			}
			x.entries = append(x.entries, entry{Section: section, page: name, title: sections[0].Heading})
		}
	}

	cache := termCache{}
	texts := make([][]string, len(x.entries))
	totalLength := 0
	for i, e := range x.entries {
		for _, passage := range e.Passages {
			texts[i] = append(texts[i], cache.termsOf(passage.Text)...)
		}
		totalLength += len(texts[i])
	}
	averageLength := float64(totalLength) / float64(len(x.entries))
	for i, e := range x.entries {
		for term, frequency := range termFrequencies(e, texts[i], averageLength, cache) {
			score := pageWeight(e.page) * frequency / (frequency + saturation)
			x.postings[term] = append(x.postings[term], posting{entry: i, score: score})
		}
	}

	delete(x.postings, definitionTerm("")) // Most sections have no summary, and most passages no subject.

	for token := range cache {
		x.tokens = append(x.tokens, strings.ToLower(token))
	}
	slices.Sort(x.tokens)
	x.tokens = slices.Compact(x.tokens)
	return x
}

// termFrequencies returns the weighted number of occurrences of each term in an entry, as BM25F defines it.
func termFrequencies(e entry, text []string, averageLength float64, cache termCache) map[string]float64 {
	frequencies := make(map[string]float64)
	relativeLength := 1 - lengthPenalty + lengthPenalty*float64(len(text))/averageLength
	for _, term := range text {
		frequencies[term] += 1 / relativeLength
	}
	addOnce := func(terms []string, weight float64) {
		slices.Sort(terms)
		for _, term := range slices.Compact(terms) {
			frequencies[term] += weight
		}
	}
	addOnce(cache.termsOf(e.Heading+" "+e.Summary), headingWeight)
	addOnce(cache.termsOf(e.title), titleWeight)

	definitions := []string{definitionTerm(e.Heading), definitionTerm(e.Summary)}
	for _, passage := range e.Passages {
		definitions = append(definitions, definitionTerm(passage.Subject))
	}
	addOnce(definitions, headingWeight)
	return frequencies
}

// pageWeight ranks the pages that explain today's product above those for one alert, its details or its history.
func pageWeight(name string) float64 {
	folder, _, _ := strings.Cut(path.Dir(name), "/")
	switch {
	case name == "CHANGELOG.md", name == "README.md":
		return 0.5
	case folder == "router", folder == "examples":
		return 0.7
	case folder == "reference", folder == "runbooks":
		return 0.85
	}
	return 1
}

// rarity returns the inverse document frequency of a term.
func (x *index) rarity(term string) float64 {
	matching := float64(len(x.postings[term]))
	return math.Log(1 + (float64(len(x.entries))-matching+0.5)/(matching+0.5))
}
