// Package search finds sections of the manual. It ranks them with BM25F, in an index that the first search builds.
package search

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"stockade/internal/manual"
)

const (
	maxResults    = 12
	maxCandidates = 30
)

// passageWeight is the share that a section's best passage adds to the score of the section.
const passageWeight = 0.3

// completeHeadingFactor raises a section whose heading has all words of the query. Such a section is about the question,
// but BM25 would rank it little higher than one that mentions the words twice.
const completeHeadingFactor = 2

// Result is a section that matches a query.
type Result struct {
	Page    string `json:"page"` // Page is a name in the manual, such as runbooks/StockadeDown.md.
	Title   string `json:"title"`
	Anchor  string `json:"anchor"`
	Heading string `json:"heading"`
	// Passage is the paragraph, table row or code block that answers the query best. One that ends with a colon is
	// followed by the next one.
	Passage string `json:"passage"`
	// Matches lists the words and names in Passage that match the query.
	Matches []string `json:"matches"`
}

// isForContributors reports whether a page is about Stockade's own code, tests or benchmarks. The manual has such a page
// only because other pages link to it.
func isForContributors(name string) bool {
	return strings.HasPrefix(name, "tests/") || strings.HasPrefix(name, "bench/") || name == "router/OVERLOAD.md"
}

var manualIndex = sync.OnceValue(func() *index {
	pages := make(map[string][]byte)
	for _, name := range manual.Names() {
		if path.Ext(name) == ".md" && !isForContributors(name) {
			pages[name], _ = manual.ReadFile(name) // Reading a listed file cannot fail.
		}
	}
	return newIndex(pages)
})

// Find returns the sections of the manual that match a query best, starting with the best one.
func Find(query string) []Result { return manualIndex().find(query) }

// candidate is a result with its score.
type candidate struct {
	Result
	score float64
}

func (x *index) find(text string) []Result {
	q := x.parseQuery(text)
	terms := q.terms()
	scores := make(map[int]float64)
	for _, term := range terms {
		rarity := x.rarity(term)
		for _, p := range x.postings[term] {
			scores[p.entry] += rarity * p.score
		}
	}
	coverage := x.coverage(q)
	for entry := range scores {
		scores[entry] *= coverage[entry]
	}
	ranked := slices.SortedFunc(maps.Keys(scores), func(a, b int) int {
		return cmp.Or(cmp.Compare(scores[b], scores[a]), cmp.Compare(a, b))
	})

	// A section is more likely to be relevant if one of its passages has the terms together.
	var candidates []candidate
	cache := termCache{}
	for _, i := range ranked[:min(maxCandidates, len(ranked))] {
		e := x.entries[i]
		passageScore := slices.Max(append(x.passageScores(e, terms, cache), 0)) // A section can have no passages.
		passage := x.excerpt(i, terms, cache)
		result := Result{Page: e.page, Title: e.title, Anchor: e.Anchor, Heading: e.Heading, Passage: passage}
		result.Matches = matchingTokens(passage, terms, cache)
		score := scores[i] + passageWeight*pageWeight(e.page)*passageScore
		if q.isCoveredBy(cache.termsOf(e.Heading + " " + e.Summary)) {
			score *= completeHeadingFactor
		}
		candidates = append(candidates, candidate{result, score})
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(b.score, a.score) })

	var results []Result
	for _, c := range candidates[:min(maxResults, len(candidates))] {
		results = append(results, c.Result)
	}
	return results
}

// coverage returns the share of a query's words that each entry has. Without it, one rare word in a heading would outweigh
// a section that has all words of a question.
func (x *index) coverage(q query) map[int]float64 {
	shares := make(map[int]float64)
	for _, alternatives := range q.words {
		hasWord := make(map[int]bool)
		for _, term := range alternatives {
			for _, p := range x.postings[term] {
				hasWord[p.entry] = true
			}
		}
		for entry := range hasWord {
			shares[entry] += 1 / float64(len(q.words))
		}
	}
	return shares
}

// passageScores returns the score of each passage of an entry, which is the rarity of the query's terms in it and in the heading.
func (x *index) passageScores(e entry, terms []string, cache termCache) []float64 {
	headingTerms := append(cache.termsOf(e.Heading), definitionTerm(e.Heading), definitionTerm(e.Summary))
	scores := make([]float64, len(e.Passages))
	for i, passage := range e.Passages {
		present := slices.Concat(cache.termsOf(passage.Text), headingTerms, []string{definitionTerm(passage.Subject)})
		scores[i] = x.sumRarities(terms, present)
	}
	return scores
}

// matchingTokens returns the distinct tokens of a text that have one of the terms.
func matchingTokens(text string, terms []string, cache termCache) []string {
	var matches []string
	isWanted := func(term string) bool { return slices.Contains(terms, term) }
	for _, token := range tokenPattern.FindAllString(text, -1) {
		if slices.ContainsFunc(cache.termsOfToken(token), isWanted) && !slices.Contains(matches, token) {
			matches = append(matches, token)
		}
	}
	return matches
}

// sumRarities adds up the rarities of the wanted terms that are present.
func (x *index) sumRarities(wanted, present []string) float64 {
	sum := 0.0
	for _, term := range wanted {
		if slices.Contains(present, term) {
			sum += x.rarity(term)
		}
	}
	return sum
}
