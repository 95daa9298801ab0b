package peers

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// requestTemplate is the text of a request with placeholders, and the parser for its response.
type requestTemplate struct {
	text          string    // The request, with keyPlaceholder and skuPlaceholder.
	keyOffsets    []int     // The offset of each keyPlaceholder.
	skuOffsets    []int     // The offset of each skuPlaceholder.
	pick          skuPicker // Chooses the SKUs, if the request has SKU placeholders.
	parseResponse responseParser
}

// responseParser reports whether a response is complete, and how many reservations succeeded.
type responseParser func(answer []byte) (done bool, made int)

// keyPlaceholder stands for a unique idempotency key, and skuPlaceholder for the number of a SKU in a catalog. Each
// is as long as the digits that replace it.
const (
	keyPlaceholder = "<order in 19 digits"
	skuPlaceholder = "<5 d>"
)

func newRequestTemplate(text string, r responseParser) requestTemplate {
	return requestTemplate{text: text, keyOffsets: offsetsOf(text, keyPlaceholder), skuOffsets: offsetsOf(text, skuPlaceholder), parseResponse: r}
}

// withHeader returns a copy of an HTTP request template that has one more header line.
func (p requestTemplate) withHeader(line string) requestTemplate {
	extended := newRequestTemplate(strings.Replace(p.text, "\r\n\r\n", "\r\n"+line+"\r\n\r\n", 1), p.parseResponse)
	extended.pick = p.pick
	return extended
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
	for line, at := range p.skuOffsets {
		sku := p.pick(line, len(p.skuOffsets))
		for digit := at + len(skuPlaceholder) - 1; digit >= at; digit-- {
			b[digit] = '0' + byte(sku%10)
			sku /= 10
		}
	}
	return b
}

// These variables are the HTTP requests of the benchmarks.
var (
	reserveRequest      = postTemplate("", "Idempotency-Key: "+keyPlaceholder+"\r\n", `{"sku":"demo","quantity":1,"ttl_seconds":3600}`, "HTTP/1.1 201")
	availabilityRequest = getTemplate("/v1/skus/demo/availability")
	soldOutRequest      = postTemplate("", "", `{"sku":"gone","quantity":1}`, "HTTP/1.1 409")
	baselineRequest     = postTemplate("", "", `{"sku":"gone","quantity":1}`, "HTTP/1.1 201")
	batchRequest        = postTemplate("/batch", "", `{"reservations":[`+strings.Repeat(`{"idempotency_key":"`+keyPlaceholder+`","sku":"demo","quantity":1,"ttl_seconds":3600},`, 499)+
		`{"idempotency_key":"`+keyPlaceholder+`","sku":"demo","quantity":1,"ttl_seconds":3600}]}`, `"status":201`)
)

// postTemplate returns a reserve request to Stockade. Its response must contain successMarker once for each
// successful reservation.
func postTemplate(path, header, body, successMarker string) requestTemplate {
	return httpTemplate(fmt.Sprintf("POST /v1/reservations%s HTTP/1.1\r\nHost: bench\r\nContent-Type: application/json\r\nContent-Length: %d\r\n%s\r\n%s",
		path, len(body), header, body), successMarker)
}

func getTemplate(path string) requestTemplate {
	return httpTemplate("GET "+path+" HTTP/1.1\r\nHost: bench\r\n\r\n", "HTTP/1.1 200")
}

func httpTemplate(text, successMarker string) requestTemplate {
	return newRequestTemplate(text, func(response []byte) (bool, int) {
		head, body, _ := bytes.Cut(response, []byte("\r\n\r\n"))
		_, length, _ := bytes.Cut(head, []byte("\r\nContent-Length: "))
		length, _, _ = bytes.Cut(length, []byte("\r\n"))
		n, err := strconv.Atoi(string(length))
		if err != nil || len(body) < n {
			return false, 0
		}
		return true, bytes.Count(response, []byte(successMarker))
	})
}

// redisScriptTemplate returns a Redis pipeline that calls reserveScript n times. If replicated is true, the
// pipeline then waits until a replica has acknowledged the writes.
func redisScriptTemplate(n int, replicated bool) requestTemplate {
	text := strings.Repeat(fmt.Sprintf("*5\r\n$7\r\nEVALSHA\r\n$40\r\n%s\r\n$1\r\n0\r\n$%d\r\n%s\r\n$13\r\n%d\r\n",
		reserveScript.Hash(), len(keyPlaceholder), keyPlaceholder, time.Now().UnixMilli()), n)
	lines := n
	if replicated {
		text, lines = text+"*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n", n+1
	}
	reserved := []byte(strings.Repeat(":1\r\n", n))
	return newRequestTemplate(text, func(response []byte) (bool, int) {
		done := bytes.Count(response, []byte("\n")) == lines
		if !done || !bytes.HasPrefix(response, reserved) {
			return done, 0
		}
		return true, n
	})
}
