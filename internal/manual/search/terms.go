package search

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/kljensen/snowball/english"
)

// tokenPattern matches a word, or a name that consists of several words, such as --stop-timeout or wait_ms.
var tokenPattern = regexp.MustCompile(`(?:--)?[\pL\pN]+(?:[-_][\pL\pN]+)*`)

// keptStopWords carry meaning in this manual, as in "sold out", "node down" and "who changed a SKU".
var keptStopWords = map[string]bool{"down": true, "no": true, "not": true, "off": true, "out": true, "who": true}

// termsOfToken returns the stems of a token's words, without stop words. A name is also a term as a whole, so a section
// that contains the name ranks above one that has only its words. A flag is a term with and without its dashes.
func termsOfToken(token string) []string {
	token = strings.ToLower(token)
	var terms []string
	name, isFlag := strings.CutPrefix(token, "--")
	if isFlag {
		terms = append(terms, token)
	}
	words := strings.FieldsFunc(name, func(r rune) bool { return r == '-' || r == '_' })
	if len(words) > 1 {
		terms = append(terms, strings.Join(words, "-"))
	}
	for _, word := range words {
		if !english.IsStopWord(word) || keptStopWords[word] {
			terms = append(terms, stem(word))
		}
	}
	return terms
}

// irregularStems maps the stems that the stemmer leaves apart from those of related words.
var irregularStems = map[string]string{"expiri": "expir", "kept": "keep", "paid": "pay", "lost": "lose"}

func stem(word string) string {
	regular := english.Stem(word, true)
	return cmp.Or(irregularStems[regular], regular)
}

// leadingName matches a name that is followed by its explanation, as in "--http ADDR" and "StockadeDown: A process is down".
var leadingName = regexp.MustCompile(`^(--[\w-]+|\w+:) [A-Z]`)

// definitionTerm returns the term for a whole heading, for the subject of a table row, or for a whole query. A query that is
// exactly a flag, a code or a term thus finds its definition before the sections that only mention it.
// Articles and a plural's "s" do not count.
func definitionTerm(text string) string {
	if name := leadingName.FindStringSubmatch(text); name != nil {
		text = name[1]
	}
	var tokens []string
	for _, token := range tokenPattern.FindAllString(strings.ToLower(text), -1) {
		if !isArticle(token) {
			tokens = append(tokens, strings.TrimSuffix(token, "s"))
		}
	}
	return "=" + strings.Join(tokens, " ")
}

func isArticle(token string) bool { return token == "a" || token == "an" || token == "the" }

// synonyms maps everyday words to the words that the manual uses. A query looks for both.
var synonyms = map[string]string{
	"broken":      "failed",
	"crashed":     "down",
	"customer":    "buyer",
	"dead":        "down lost",
	"died":        "failed lost",
	"gdpr":        "erase",
	"hold":        "reservation",
	"item":        "sku",
	"lottery":     "draw",
	"machine":     "node",
	"make":        "create",
	"max":         "limit",
	"multiple":    "several",
	"password":    "token",
	"preorder":    "pre-order",
	"product":     "sku",
	"raffle":      "draw",
	"rotate":      "renew",
	"server":      "node",
	"shopper":     "buyer",
	"spreadsheet": "import file",
	"ssl":         "tls",
	"timed":       "timeout",
	"warehouse":   "location",
}

// termCache maps tokens to their terms, because stemming takes most of the time of indexing.
type termCache map[string][]string

// termsOf returns the terms of a text in order.
func (c termCache) termsOf(text string) []string {
	var terms []string
	for _, token := range tokenPattern.FindAllString(text, -1) {
		terms = append(terms, c.termsOfToken(token)...)
	}
	return terms
}

func (c termCache) termsOfToken(token string) []string {
	terms, isCached := c[token]
	if !isCached {
		terms = termsOfToken(token)
		c[token] = terms
	}
	return terms
}
