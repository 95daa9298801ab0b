package peers

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// requestTemplate is the text of a request with placeholders, and the parser for its response.
type requestTemplate struct {
	text          string // The request, with keyPlaceholder.
	keyOffsets    []int  // The offset of each keyPlaceholder.
	parseResponse responseParser
}

// responseParser reports whether a response is complete, and whether the reservation succeeded.
type responseParser func(response []byte) (done, accepted bool)

// keyPlaceholder stands for a unique idempotency key. It is as long as the digits that replace it.
const keyPlaceholder = "<order in 19 digits"

func newRequestTemplate(text string, r responseParser) requestTemplate {
	return requestTemplate{text: text, keyOffsets: offsetsOf(text, keyPlaceholder), parseResponse: r}
}

// withHeader returns a copy of an HTTP request template that has one more header line.
func (p requestTemplate) withHeader(line string) requestTemplate {
	return newRequestTemplate(strings.Replace(p.text, "\r\n\r\n", "\r\n"+line+"\r\n\r\n", 1), p.parseResponse)
}

// offsetsOf returns the offsets of all occurrences of a placeholder in text.
func offsetsOf(text, placeholder string) (all []int) {
	for at := 0; ; at += len(placeholder) {
		i := strings.Index(text[at:], placeholder)
		if i < 0 {
			return all
		}
		at += i
		all = append(all, at)
	}
}

// render writes a request into b, replacing its content. The idempotency keys are consecutive numbers that start at
// n.
func (p *requestTemplate) render(b []byte, n int64) []byte {
	b = append(b[:0], p.text...)
	for i, at := range p.keyOffsets {
		strconv.AppendInt(b[:at], n+int64(i), 10)
	}
	return b
}

// reserveRequest reserves one unit of the hot SKU.
var reserveRequest = reserveRequestTemplate(`{"sku":"demo","quantity":1,"ttl_seconds":3600}`)

// reserveRequestTemplate returns a reserve request to Stockade that has an idempotency key.
func reserveRequestTemplate(body string) requestTemplate {
	text := fmt.Sprintf("POST /v1/reservations HTTP/1.1\r\nHost: bench\r\nContent-Type: application/json\r\n"+
		"Content-Length: %d\r\nIdempotency-Key: %s\r\n\r\n%s", len(body), keyPlaceholder, body)
	return newRequestTemplate(text, func(response []byte) (done, accepted bool) {
		status, _, done := parseHTTPResponse(response)
		return done, status == http.StatusCreated
	})
}

// parseHTTPResponse parses the received part of a response that has a Content-Length. The status is 0 if it is invalid.
func parseHTTPResponse(response []byte) (status int, body []byte, isComplete bool) {
	head, body, hasHead := bytes.Cut(response, []byte("\r\n\r\n"))
	_, length, _ := bytes.Cut(head, []byte("\r\nContent-Length: "))
	length, _, _ = bytes.Cut(length, []byte("\r\n"))
	if n, err := strconv.Atoi(string(length)); !hasHead || err != nil || len(body) < n {
		return 0, nil, false
	}
	code, _, _ := bytes.Cut(bytes.TrimPrefix(head, []byte("HTTP/1.1 ")), []byte(" "))
	status, _ = strconv.Atoi(string(code))
	return status, body, true
}

// redisScriptTemplate returns a Redis pipeline that calls reserveScript, and then waits until a replica has
// acknowledged the write.
func redisScriptTemplate() requestTemplate {
	script := fmt.Sprintf("*5\r\n$7\r\nEVALSHA\r\n$40\r\n%s\r\n$1\r\n0\r\n$%d\r\n%s\r\n$13\r\n%d\r\n",
		reserveScript.Hash(), len(keyPlaceholder), keyPlaceholder, time.Now().UnixMilli())
	const wait = "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n"
	return newRequestTemplate(script+wait, func(response []byte) (done, accepted bool) {
		return bytes.Count(response, []byte("\n")) == 2, bytes.HasPrefix(response, []byte(":1\r\n"))
	})
}
