package client

import (
	"strconv"
	"strings"
)

// parseKey returns the key that the server reads from an Idempotency-Key header with the given value. The server takes
// a key in a request body literally, so a body needs this form to refer to the same key as the header.
//
// It also returns false if the server might not treat the key in a body as it treats the header. That is
// the case if the value is invalid, or if it has parameters (RFC 9651), which only the server validates.
func parseKey(value string) (key string, isEquivalent bool) {
	if value == "" {
		return "", true
	}
	key = trimKey(value)
	parameters := ""
	if strings.HasPrefix(key, `"`) {
		unquoted, rest, ok := cutQuotedString(key)
		if !ok || rest != "" && rest[0] != ';' {
			return value, false
		}
		key, parameters = unquoted, rest
	}
	if key == "" || !isVisibleASCII(key) {
		return value, false
	}
	return key, parameters == ""
}

// trimKey removes the spaces around a key, which are not part of a header's value.
func trimKey(value string) string { return strings.Trim(value, " ") }

// cutQuotedString decodes the string (RFC 9651) whose opening quote is the first byte of text. It also returns the text
// after the closing quote. It returns false if the string has no closing quote or has an invalid escape.
func cutQuotedString(text string) (unquoted, rest string, ok bool) {
	for i := 1; i < len(text); i++ {
		switch {
		case text[i] == '"':
			unquoted, err := strconv.Unquote(text[:i+1])
			return unquoted, text[i+1:], err == nil
		case strings.HasPrefix(text[i:], `\"`) || strings.HasPrefix(text[i:], `\\`):
			i++
		case text[i] == '\\': // Go has more escapes than RFC 9651.
			return "", "", false
		}
	}
	return "", "", false
}

func isVisibleASCII(text string) bool {
	for i := range len(text) {
		if text[i] <= ' ' || text[i] > '~' {
			return false
		}
	}
	return true
}
