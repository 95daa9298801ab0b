package eventloop

import (
	"bytes"
	"errors"
	"net/textproto"
	"net/url"
	"strings"
)

// parseHead returns these errors. Each closes the connection, because the start of the next request is unknown.
var (
	errLineEnding   = errors.New("malformed line ending: lines must end with CRLF and contain no other CR or LF")
	errRequestLine  = errors.New("malformed request line: expected a method, a path or URL, and HTTP/1.1 or HTTP/1.0")
	errHeaderField  = errors.New("malformed header: expected a name, a colon, and a value")
	errHost         = errors.New("exactly one valid Host header is required")
	errBodyLength   = errors.New("invalid or conflicting Content-Length and Transfer-Encoding headers")
	errHeadTooLarge = errors.New("request headers exceed the size limit")
)

// requestHead describes the head of a request: where it ends, and how the body and the connection are framed.
type requestHead struct {
	length        int   // It is 0 if the head is incomplete.
	contentLength int64 // It is -1 for a chunked body.
	http10        bool
}

// parseHead reads the head at the start of b into r. It sets the method, the path, the query, the host and the header,
// whose memory it reuses.
//
// It rejects everything that other servers or proxies might interpret differently, even if net/http accepts it: lines
// that don't end with CR LF, folded headers, space before a colon, several lengths or hosts, a length together with
// chunks, encodings other than chunked, and targets other than a path or an HTTP URL. A target may have characters that
// are invalid in URIs, because ordinary software leaves them unescaped and they cannot change the framing.
//
// net/http must interpret whatever parseHead accepts in the same way; FuzzParse compares them.
func parseHead(b []byte, r *Request, limit int) (requestHead, error) {
	n, err := headLength(b)
	switch {
	case err != nil:
		return requestHead{}, err
	case n > limit || n == 0 && len(b) > limit:
		return requestHead{}, errHeadTooLarge
	case n == 0:
		return requestHead{}, nil
	}
	h := requestHead{length: n}
	line, fields := cutLine(string(b[:n-2])) // Omit the final empty line.
	if err := h.parseRequestLine(line, r); err != nil {
		return requestHead{}, err
	}
	if err := parseFields(fields, r); err != nil {
		return requestHead{}, err
	}
	if err := h.checkAndSetHost(r); err != nil {
		return requestHead{}, err
	}
	if err := h.parseBodyLength(r.Header); err != nil {
		return requestHead{}, err
	}
	return h, nil
}

// cutLine splits off the first line of a text whose line endings headLength has checked.
func cutLine(text string) (line, rest string) {
	end := strings.IndexByte(text, '\r')
	if end < 0 {
		return text, ""
	}
	return text[:end], text[end+len("\r\n"):]
}

// headLength returns the length of a head, including the empty line that ends it. It returns 0 if the head is
// incomplete.
func headLength(b []byte) (int, error) {
	for at := 0; ; {
		end := bytes.IndexByte(b[at:], '\n')
		line := b[at:]
		if end >= 0 {
			line = line[:end]
		}
		cr := bytes.IndexByte(line, '\r')
		if cr >= 0 && cr != len(line)-1 || cr < 0 && end >= 0 {
			return 0, errLineEnding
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

// parseRequestLine reads the request line. It sets the host only if the target is a URL.
func (h *requestHead) parseRequestLine(line string, r *Request) error {
	method, rest, _ := strings.Cut(line, " ")
	target, proto, _ := strings.Cut(rest, " ")
	h.http10 = proto == "HTTP/1.0"
	if !consistsOf(method, tokenChar) || !h.http10 && proto != "HTTP/1.1" {
		return errRequestLine
	}
	r.Method = method
	path, query, _ := strings.Cut(target, "?")
	if consistsOf(path, plainPathChar) && path[0] == '/' && (query == "" || consistsOf(query, requestTargetChar)) {
		r.Path = path
		r.RawQuery = query
		r.Host = ""
		return nil
	}
	if !consistsOf(target, requestTargetChar) {
		return errRequestLine
	}
	u, err := url.ParseRequestURI(target)
	if err != nil || !isValidTarget(method, target, u) {
		return errRequestLine
	}
	r.Path = u.EscapedPath()
	r.RawQuery = u.RawQuery
	r.Host = u.Host
	return nil
}

// parseFields reads the header lines.
func parseFields(fields string, r *Request) error {
	clear(r.Header) // Otherwise, each unused element could keep the head of another earlier request alive.
	r.Header = r.Header[:0]
	for fields != "" {
		var line string
		line, fields = cutLine(fields)
		colon := strings.IndexByte(line, ':')
		if colon < 0 {
			return errHeaderField
		}
		name, value := line[:colon], textproto.TrimString(line[colon+1:])
		if !consistsOf(name, tokenChar) || value != "" && !consistsOf(value, headerValueChar) {
			return errHeaderField
		}
		r.Header = append(r.Header, Field{Name: name, Value: value})
	}
	return nil
}

// checkAndSetHost checks the Host header, and uses it unless the target has a host (RFC 9112, section 3.2.2).
func (h *requestHead) checkAndSetHost(r *Request) error {
	host, count := r.Header.Lookup("Host")
	if count > 1 || count == 0 && !h.http10 || host != "" && !consistsOf(host, hostChar) {
		return errHost
	}
	if r.Host == "" {
		r.Host = host
	}
	return nil
}

// parseBodyLength determines the length of the body.
func (h *requestHead) parseBodyLength(header Header) error {
	length, lengths := header.Lookup("Content-Length")
	coding, codings := header.Lookup("Transfer-Encoding")
	switch {
	case lengths+codings == 0:
		return nil
	case lengths+codings > 1:
		return errBodyLength
	case codings == 1:
		if !equalFoldASCII(coding, "chunked") || h.http10 {
			return errBodyLength
		}
		h.contentLength = -1
		return nil
	}
	const maxDigits = 18 // Any number of this length fits in an int64.
	if len(length) > maxDigits || !consistsOf(length, digitChar) {
		return errBodyLength
	}
	for _, digit := range []byte(length) {
		h.contentLength = 10*h.contentLength + int64(digit-'0')
	}
	return nil
}

// charClass is a bit set of the syntax elements in which a character is allowed.
type charClass uint8

const (
	tokenChar         charClass = 1 << iota // Methods and header names.
	requestTargetChar                       // Everything but spaces and control characters, as in net/http.
	plainPathChar                           // Paths that need no decoding.
	hostChar
	digitChar
	headerValueChar // Header values.
)

// charClasses maps each byte to its classes.
var charClasses = func() (table [256]charClass) {
	add := func(chars string, c charClass) {
		for _, char := range []byte(chars) {
			table[char] |= c
		}
	}
	add("0123456789", digitChar)
	add("0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-._~", tokenChar|plainPathChar|hostChar)
	add("!#$%&'*+^`|", tokenChar)
	add("/:", plainPathChar)
	add(":[]%", hostChar)
	for char := range table {
		if char >= ' ' && char != 0x7f || char == '\t' {
			table[char] |= headerValueChar
		}
		if char > ' ' && char != 0x7f {
			table[char] |= requestTargetChar
		}
	}
	return table
}()

// consistsOf reports whether s is not empty and has only characters of the given class.
func consistsOf(s string, c charClass) bool {
	for i := range len(s) {
		if charClasses[s[i]]&c == 0 {
			return false
		}
	}
	return s != ""
}
