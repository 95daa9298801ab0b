package edge

import (
	"bytes"
	"errors"
	"net/http"
	"net/url"
	"strings"
)

// Errors of parser.parse. Each ends the connection, because the start of the next request is
// unknown.
var (
	errLine      = errors.New("malformed line ending: lines must end with CRLF and contain no other CR or LF")
	errStart     = errors.New("malformed request line: expected a method, a path or URL, and HTTP/1.1 or HTTP/1.0")
	errField     = errors.New("malformed header: expected a name, a colon, and a value")
	errHost      = errors.New("exactly one valid Host header is required")
	errLength    = errors.New("invalid or conflicting Content-Length and Transfer-Encoding headers")
	errLargeHead = errors.New("request headers exceed the size limit")
)

// parser reads the heads of requests. It rejects everything that other servers or proxies might
// interpret differently, even if net/http accepts it: lines that don't end with CR LF, folded
// headers, space before a colon, several lengths or hosts, a length together with chunks, encodings
// other than chunked, targets other than a path or an HTTP URL, and characters that are invalid in
// URIs. net/http must interpret whatever it accepts in the same way; FuzzParse compares them.
//
// A parser reuses its memory for the next request.
type parser struct {
	values []string // all values of the headers
}

// parse reads the head at the start of b into r, and returns its length, 0 if it is incomplete. It
// replaces everything in r except its context, body and header map.
func (p *parser) parse(b []byte, r *http.Request, limit int) (n int, err error) {
	n, err = headLength(b)
	switch {
	case err != nil:
		return 0, err
	case n > limit || n == 0 && len(b) > limit:
		return 0, errLargeHead
	case n == 0:
		return 0, nil
	}
	line, fields, _ := strings.Cut(string(b[:n-2]), "\r\n") // without the empty line
	if err := parseLine(line, r); err != nil {
		return 0, err
	}
	if err := p.parseFields(fields, r); err != nil {
		return 0, err
	}
	if err := frameBody(r); err != nil {
		return 0, err
	}
	return n, nil
}

// headLength finds the empty line that ends a head; 0 if it is missing.
func headLength(b []byte) (int, error) {
	for at := 0; ; {
		end := bytes.IndexByte(b[at:], '\n')
		line := b[at:]
		if end >= 0 {
			line = line[:end]
		}
		cr := bytes.IndexByte(line, '\r')
		if cr >= 0 && cr != len(line)-1 || cr < 0 && end >= 0 {
			return 0, errLine
		}
		if end < 0 {
			return 0, nil
		}
		at += end + 1
		if end == 1 {
			return at, nil
		}
	}
}

// parseLine reads the request line.
func parseLine(line string, r *http.Request) error {
	method, rest, _ := strings.Cut(line, " ")
	target, proto, _ := strings.Cut(rest, " ")
	if !all(method, isToken) || !all(target, isTarget) {
		return errStart
	}
	switch proto {
	case "HTTP/1.1":
		r.ProtoMinor = 1
	case "HTTP/1.0":
		r.ProtoMinor = 0
	default:
		return errStart
	}
	r.Method, r.RequestURI, r.Proto, r.ProtoMajor = method, target, proto, 1
	if target[0] == '/' && all(target, isPlain) {
		*r.URL = url.URL{Path: target}
		return nil
	}
	u, err := url.ParseRequestURI(target)
	if err != nil || target[0] != '/' && !isWhole(u) && (target != "*" || method != http.MethodOptions) {
		return errStart
	}
	*r.URL = *u
	return nil
}

// isWhole reports whether a target is a URL with a host, as clients send it to proxies.
func isWhole(u *url.URL) bool {
	return (u.Scheme == "http" || u.Scheme == "https") && u.User == nil && all(u.Host, isHost)
}

// parseFields reads the header lines.
func (p *parser) parseFields(fields string, r *http.Request) error {
	clear(r.Header)
	p.values = p.values[:0]
	for fields != "" {
		var line string
		line, fields, _ = strings.Cut(fields, "\r\n")
		name, value, found := strings.Cut(line, ":")
		if !found || !all(name, isToken) || value != "" && !all(value, isText) {
			return errField
		}
		name, value = http.CanonicalHeaderKey(name), strings.Trim(value, " \t")
		if earlier, ok := r.Header[name]; ok {
			r.Header[name] = append(earlier, value)
			continue
		}
		p.values = append(p.values, value)
		r.Header[name] = p.values[len(p.values)-1 : len(p.values) : len(p.values)]
	}
	hosts := r.Header["Host"]
	if len(hosts) > 1 || len(hosts) == 0 && r.ProtoMinor == 1 {
		return errHost
	}
	if r.Host = ""; len(hosts) == 1 {
		r.Host = hosts[0]
		delete(r.Header, "Host")
	}
	if r.Host != "" && !all(r.Host, isHost) {
		return errHost
	}
	if r.URL.Host != "" {
		r.Host = r.URL.Host // RFC 9112, 3.2.2
	}
	return nil
}

// frameBody determines the length of the body: ContentLength, or -1 for chunks.
func frameBody(r *http.Request) error {
	lengths, codings := r.Header["Content-Length"], r.Header["Transfer-Encoding"]
	r.ContentLength, r.TransferEncoding = 0, nil
	switch {
	case len(lengths)+len(codings) == 0:
		return nil
	case len(lengths)+len(codings) > 1:
		return errLength
	case len(codings) == 1:
		if !strings.EqualFold(codings[0], "chunked") || r.ProtoMinor == 0 {
			return errLength
		}
		r.ContentLength, r.TransferEncoding = -1, []string{"chunked"}
		delete(r.Header, "Transfer-Encoding")
		return nil
	}
	const maxDigits = 18 // fits in 63 bits
	if len(lengths[0]) > maxDigits || !all(lengths[0], isDigit) {
		return errLength
	}
	for _, digit := range []byte(lengths[0]) {
		r.ContentLength = 10*r.ContentLength + int64(digit-'0')
	}
	return nil
}

// class is a set of character types.
type class uint8

const (
	isToken  class = 1 << iota // in methods and header names
	isTarget                   // in paths with queries (RFC 3986)
	isPlain                    // in paths without encodings
	isHost
	isDigit
	isText // in header values
)

// classes has the types of each byte.
var classes = func() (table [256]class) {
	add := func(chars string, c class) {
		for _, char := range []byte(chars) {
			table[char] |= c
		}
	}
	add("0123456789", isDigit)
	add("0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-._~", isToken|isTarget|isPlain|isHost)
	add("!#$%&'*+^`|", isToken)
	add("/:", isTarget|isPlain)
	add("?%@!$&'()*+,;=", isTarget)
	add(":[]%", isHost)
	for char := range table {
		if char >= ' ' && char != 0x7f || char == '\t' {
			table[char] |= isText
		}
	}
	return table
}()

// all reports whether s is not empty and has only characters of one type.
func all(s string, c class) bool {
	for i := range len(s) {
		if classes[s[i]]&c == 0 {
			return false
		}
	}
	return s != ""
}
