package client

import (
	"bytes"
	"unicode/utf8"

	"stockade/router/api"
)

// maxPlainDigits keeps a number within the range of an int32.
const maxPlainDigits = 9

// plainScanner reads the usual result of a checkout without reflection, which would need a quarter of a busy client's
// CPU time. It accepts only the common fields, in the server's order, and without spaces or escapes. It declines any
// other text, which the JSON library then decodes, so a new field of the API needs no change here.
type plainScanner struct {
	rest        []byte
	hasDeclined bool
}

// scanPlainResult reads a result with a reservation from the start of text, and returns the text after it. If it
// declines the result, it returns false, and leaves item unchanged.
func scanPlainResult(text []byte, item *itemResult) (rest []byte, ok bool) {
	s := plainScanner{rest: text}
	s.expect(`{"status":`)
	status := s.number()
	s.expect(`,"reservation":`)
	if s.hasDeclined {
		return nil, false
	}
	reservation := s.reservation()
	s.expect(`}`)
	if s.hasDeclined {
		return nil, false
	}
	*item = itemResult{Status: int(status), Reservation: reservation}
	return s.rest, true
}

func (s *plainScanner) reservation() *api.Reservation {
	r := new(api.Reservation)
	s.expect(`{"id":`)
	r.ID = string(s.text())
	s.expect(`,"status":`)
	r.Status = api.Status(s.text())
	s.expect(`,"lines":`)
	r.Lines = s.lines()
	if s.skip(`,"buyer_id":`) {
		r.BuyerID = string(s.text())
	}
	if s.skip(`,"reference":`) {
		r.Reference = string(s.text())
	}
	s.expect(`,"created_at":`)
	r.CreatedAt = s.time()
	s.expect(`,"expires_at":`)
	r.ExpiresAt = s.time()
	if s.skip(`,"ended_at":`) {
		r.EndedAt = s.time()
	}
	if s.skip(`,"revision":`) {
		r.Revision = s.number()
	}
	if s.skip(`,"unshipped":`) {
		r.Unshipped = s.lines()
	}
	if s.skip(`,"status_now":`) {
		r.StatusNow = api.Status(s.text())
	}
	s.expect(`}`)
	return r
}

// lines reads a list that is not empty.
func (s *plainScanner) lines() []api.Line {
	var lines []api.Line
	s.expect(`[`)
	for hasLine := true; hasLine; hasLine = s.skip(`,`) {
		s.expect(`{"sku":`)
		sku := string(s.text())
		s.expect(`,"quantity":`)
		lines = append(lines, api.Line{SKU: sku, Quantity: s.number()})
		s.expect(`}`)
	}
	s.expect(`]`)
	return lines
}

func (s *plainScanner) time() api.Time {
	var t api.Time
	s.require(t.UnmarshalText(s.text()) == nil)
	return t
}

// text returns the contents of a string.
func (s *plainScanner) text() []byte {
	s.expect(`"`)
	length := 0
	for length < len(s.rest) && s.rest[length] >= ' ' && s.rest[length] != '"' && s.rest[length] != '\\' {
		length++
	}
	contents := s.rest[:length]
	s.rest = s.rest[length:]
	s.expect(`"`)
	s.require(utf8.Valid(contents))
	return contents
}

// number reads an integer that is not negative.
func (s *plainScanner) number() int64 {
	var n int64
	digits := 0
	for ; digits < len(s.rest) && '0' <= s.rest[digits] && s.rest[digits] <= '9'; digits++ {
		n = 10*n + int64(s.rest[digits]-'0')
	}
	hasLeadingZero := digits > 1 && s.rest[0] == '0'
	s.rest = s.rest[digits:]
	s.require(digits > 0 && digits <= maxPlainDigits && !hasLeadingZero)
	return n
}

// skip consumes the given text, and reports whether the text came next.
func (s *plainScanner) skip(text string) (found bool) {
	s.rest, found = bytes.CutPrefix(s.rest, []byte(text))
	return found
}

func (s *plainScanner) expect(text string) { s.require(s.skip(text)) }

// require declines the result unless the condition holds. All later steps then find no text.
func (s *plainScanner) require(condition bool) {
	if !condition {
		s.rest, s.hasDeclined = nil, true
	}
}
