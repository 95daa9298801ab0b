package httpapi

import (
	"math/rand/v2"
	"net/http"
	"strings"
)

const (
	maxRequestIDLen       = 128 // maxRequestIDLen limits an ID that the client has chosen.
	generatedRequestIDLen = 26
)

// RequestID returns the client's request ID if it is valid, and generates one otherwise.
func RequestID(r *http.Request) string {
	given := ""
	if ids := r.Header[headerRequestID]; len(ids) == 1 {
		given = ids[0]
	}
	return string(appendRequestID(nil, given))
}

// appendRequestID appends the given request ID if it is valid, and a random one otherwise.
func appendRequestID(b []byte, given string) []byte {
	if validRequestID(given) {
		return append(b, given...)
	}
	const (
		alphabet     = "0123456789abcdefghijklmnopqrstuv"
		bitsPerChar  = 5
		charsPerDraw = 64 / bitsPerChar
	)
	var random uint64
	for i := range generatedRequestIDLen {
		if i%charsPerDraw == 0 {
			random = rand.Uint64()
		}
		b = append(b, alphabet[random%uint64(len(alphabet))])
		random >>= bitsPerChar
	}
	return b
}

// validRequestID reports whether an ID is safe to write into headers, logs and shells.
func validRequestID(id string) bool {
	const allowed = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.:/+="
	return id != "" && len(id) <= maxRequestIDLen && strings.Trim(id, allowed) == ""
}
