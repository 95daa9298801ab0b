// Package jargon finds the API's terms in a text that staff read. The browser tests apply the same patterns to every
// text of the console.
package jargon

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"regexp"
)

// patternsJSON has regular expressions that are valid in both Go and JavaScript. The pattern "ignored" matches the parts of
// a text that repeat the user's input: quoted values, and the names of SKUs and of a file's columns.
//
//go:embed patterns.json
var patternsJSON []byte

var ignored, forbidden = compilePatterns()

func compilePatterns() (*regexp.Regexp, map[string]*regexp.Regexp) {
	var patterns struct {
		Ignored   *regexp.Regexp
		Forbidden map[string]*regexp.Regexp
	}
	if err := json.Unmarshal(patternsJSON, &patterns); err != nil {
		panic(err)
	}
	return patterns.Ignored, patterns.Forbidden
}

// Check returns an error if a text has a route, a flag, a header, JSON, or another term of the API.
func Check(text string) error {
	ownWords := ignored.ReplaceAllString(text, "… ")
	for kind, pattern := range forbidden {
		if found := pattern.FindString(ownWords); found != "" {
			return fmt.Errorf("%q has %s (%q), want only words that staff can act on", text, kind, found)
		}
	}
	return nil
}
