package peers

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// requestTemplate is the text of a request with placeholders, and the parser for its response.
type protocol struct {
	text     string // The request, with keyPlaceholder and skuPlaceholder.
	keys     []int  // The offset of each keyPlaceholder.
	articles []int  // The offset of each skuPlaceholder.
	pick     picker // Chooses the SKUs, if the request has SKU placeholders.
	reply    reply
}

// responseParser reports whether a response is complete, and how many reservations succeeded.
type reply func(answer []byte) (done bool, made int)

// keyPlaceholder stands for a unique idempotency key, and skuPlaceholder for the number of a SKU in a catalog. Each
// is as long as the digits that replace it.
const (
	order   = "<order in 19 digits"
	article = "<5 d>"
)

func newProtocol(text string, r reply) protocol {
	return protocol{text: text, keys: places(text, order), articles: places(text, article), reply: r}
}

// withHeader returns a copy of an HTTP request template that has one more header line.
func (p protocol) withHeader(line string) protocol {
	extended := newProtocol(strings.Replace(p.text, "\r\n\r\n", "\r\n"+line+"\r\n\r\n", 1), p.reply)
	extended.pick = p.pick
	return extended
}

// offsetsOf returns the offsets of all occurrences of a placeholder in text.
func places(text, of string) (all []int) {
	for at := 0; ; at += len(of) {
		i := strings.Index(text[at:], of)
		if i < 0 {
			return all
		}
		at += i
		all = append(all, at)
	}
}

// render writes a request into b, replacing its content. The idempotency keys are consecutive numbers that start at
// n.
func (p *protocol) request(b []byte, n int64) []byte {
	b = append(b[:0], p.text...)
	for i, at := range p.keys {
		strconv.AppendInt(b[:at], n+int64(i), 10)
	}
	for line, at := range p.articles {
		sku := p.pick(line, len(p.articles))
		for digit := at + len(article) - 1; digit >= at; digit-- {
			b[digit] = '0' + byte(sku%10)
			sku /= 10
		}
	}
	return b
}

// These variables are the HTTP requests of the benchmarks.
var (
	reserve = post("", "Idempotency-Key: "+order+"\r\n", `{"sku":"demo","quantity":1,"ttl_seconds":3600}`, "HTTP/1.1 201")
	shown   = get("/v1/skus/demo/availability")
	refuse  = post("", "", `{"sku":"gone","quantity":1}`, "HTTP/1.1 409")
	nothing = post("", "", `{"sku":"gone","quantity":1}`, "HTTP/1.1 201")
	batch   = post("/batch", "", `{"reservations":[`+strings.Repeat(`{"idempotency_key":"`+order+`","sku":"demo","quantity":1,"ttl_seconds":3600},`, 499)+
		`{"idempotency_key":"`+order+`","sku":"demo","quantity":1,"ttl_seconds":3600}]}`, `"status":201`)
)

// postTemplate returns a reserve request to Stockade. Its response must contain successMarker once for each
// successful reservation.
func post(path, header, body, wanted string) protocol {
	return http1(fmt.Sprintf("POST /v1/reservations%s HTTP/1.1\r\nHost: bench\r\nContent-Type: application/json\r\nContent-Length: %d\r\n%s\r\n%s",
		path, len(body), header, body), wanted)
}

func get(path string) protocol {
	return http1("GET "+path+" HTTP/1.1\r\nHost: bench\r\n\r\n", "HTTP/1.1 200")
}

func http1(text, wanted string) protocol {
	return newProtocol(text, func(answer []byte) (bool, int) {
		head, body, _ := bytes.Cut(answer, []byte("\r\n\r\n"))
		_, length, _ := bytes.Cut(head, []byte("\r\nContent-Length: "))
		length, _, _ = bytes.Cut(length, []byte("\r\n"))
		n, err := strconv.Atoi(string(length))
		if err != nil || len(body) < n {
			return false, 0
		}
		return true, bytes.Count(answer, []byte(wanted))
	})
}

// redisScriptTemplate returns a Redis pipeline that calls reserveScript n times. If replicated is true, the
// pipeline then waits until a replica has acknowledged the writes.
func scripts(n int, replicated bool) protocol {
	text := strings.Repeat(fmt.Sprintf("*5\r\n$7\r\nEVALSHA\r\n$40\r\n%s\r\n$1\r\n0\r\n$%d\r\n%s\r\n$13\r\n%d\r\n",
		reserveScript.Hash(), len(order), order, time.Now().UnixMilli()), n)
	lines := n
	if replicated {
		text, lines = text+"*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n", n+1
	}
	reserved := []byte(strings.Repeat(":1\r\n", n))
	return newProtocol(text, func(answer []byte) (bool, int) {
		done := bytes.Count(answer, []byte("\n")) == lines
		if !done || !bytes.HasPrefix(answer, reserved) {
			return done, 0
		}
		return true, n
	})
}
