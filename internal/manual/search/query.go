package search

import (
	"regexp"
	"slices"
	"strings"
)

const (
	maxQueryTokens = 20
	maxCompletions = 10
)

// These patterns match one node or shard. Readers copy its name from a message, such as "node n2 is down", but the manual
// has such names only in unrelated examples.
var (
	namedNode     = regexp.MustCompile(`\b(node )?n\d+\b`)
	numberedShard = regexp.MustCompile(`\bshard \d+\b`)
)

// query is a search text as terms of the index.
type query struct {
	// definition is the term for the whole text.
	definition string
	// words has the terms of each token that is not a stop word, together with those of its synonyms or completions.
	words [][]string
}

// parseQuery returns the terms of a text. The reader may still be typing, so a last token that is not in the manual also
// stands for the tokens that start with it.
func (x *index) parseQuery(text string) query {
	text = namedNode.ReplaceAllString(strings.ToLower(text), "node")
	text = numberedShard.ReplaceAllString(text, "shard")
	tokens := tokenPattern.FindAllString(text, maxQueryTokens)
	q := query{definition: definitionTerm(strings.Join(tokens, " "))}
	for i, token := range tokens {
		terms := termsOfToken(token)
		if len(terms) == 0 {
			continue
		}
		related := strings.Fields(synonyms[strings.TrimSuffix(token, "s")])
		if i == len(tokens)-1 && x.postings[terms[0]] == nil {
			related = append(related, x.completions(token)...)
		}
		for _, other := range related {
			terms = append(terms, termsOfToken(other)...)
		}
		q.words = append(q.words, terms)
	}
	return q
}

// terms returns the distinct terms of the query.
func (q query) terms() []string {
	terms := append(slices.Concat(q.words...), q.definition)
	slices.Sort(terms)
	return slices.Compact(terms)
}

// isCoveredBy reports whether each word of the query has one of the given terms. A name, such as a flag, must be
// present as a whole.
func (q query) isCoveredBy(present []string) bool {
	for _, alternatives := range q.words {
		if isName := strings.Contains(alternatives[0], "-"); isName {
			alternatives = alternatives[:1]
		}
		if !slices.ContainsFunc(alternatives, func(term string) bool { return slices.Contains(present, term) }) {
			return false
		}
	}
	return true
}

// completions returns the tokens of the manual that start with a prefix. It omits a name, such as "restore-foo", that
// only extends another completion.
func (x *index) completions(prefix string) []string {
	var found []string
	first, _ := slices.BinarySearch(x.tokens, prefix)
	for _, token := range x.tokens[first:] {
		if !strings.HasPrefix(token, prefix) || len(found) == maxCompletions {
			break
		}
		if !strings.ContainsAny(token[len(prefix):], "-_") {
			found = append(found, token)
		}
	}
	return found
}
