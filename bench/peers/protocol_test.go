package peers

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// protocol is a request, and how to read its answer.
type protocol struct {
	text     string // the request, with order in place of each reservation's key, and article of a SKU's number
	keys     []int  // where the keys are
	articles []int  // and the numbers
	pick     picker // chooses the SKUs, if the request has any numbers
	reply    reply
}

// reply returns whether an answer is complete, and how many reservations succeeded.
type reply func(answer []byte) (done bool, made int)

// order is the placeholder for a unique number, article for that of a SKU of the catalogue.
const (
	order   = "<order in 19 digits"
	article = "<5 d>"
)

func newProtocol(text string, r reply) protocol {
	return protocol{text: text, keys: places(text, order), articles: places(text, article), reply: r}
}

// withHeader returns a copy of an HTTP protocol whose request has one more header line.
func (p protocol) withHeader(line string) protocol {
	extended := newProtocol(strings.Replace(p.text, "\r\n\r\n", "\r\n"+line+"\r\n\r\n", 1), p.reply)
	extended.pick = p.pick
	return extended
}

// places tells where a placeholder is.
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

// request appends a request whose reservations have the numbers from n on.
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

// Requests to Stockade.
var (
	reserve = post("", "Idempotency-Key: "+order+"\r\n", `{"sku":"demo","quantity":1,"ttl_seconds":3600}`, "HTTP/1.1 201")
	shown   = get("/v1/skus/demo/availability")
	refuse  = post("", "", `{"sku":"gone","quantity":1}`, "HTTP/1.1 409")
	nothing = post("", "", `{"sku":"gone","quantity":1}`, "HTTP/1.1 201")
	batch   = post("/batch", "", `{"reservations":[`+strings.Repeat(`{"idempotency_key":"`+order+`","sku":"demo","quantity":1,"ttl_seconds":3600},`, 499)+
		`{"idempotency_key":"`+order+`","sku":"demo","quantity":1,"ttl_seconds":3600}]}`, `"status":201`)
)

// post is a request to Stockade; its answer contains wanted once per successful
// reservation.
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

// scripts calls reserveScript n times. If replicated, a replica must have synced the
// writes.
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
