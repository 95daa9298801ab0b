package shardrpc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"stockade/allocator"
	"stockade/internal/trace"
)

// The format of proposals and answers. Each is the body of a peernet frame, whose header has the
// shard and the call's number. Numbers are unsigned varints of encoding/binary unless a width is
// given.
//
//	request:
//	  flags    1 byte    bit 0: final; bit 1: wait follows; bit 2: claims follow; bit 3: span follows; bit 4: cleared; the others are 0
//	  timeout  number    milliseconds left, at most MaxTimeout
//	  wait     number    milliseconds left to wait for units, at most MaxTimeout
//	  claims   number, at most MaxClaims; then for each
//	    parked number    log time in milliseconds, at most maxMillis
//	    units  number    at most allocator.MaxOnHand
//	  span     24 bytes  see trace.Span.ID
//	  command  to the end, at most allocator.MaxCommandLen bytes
//
//	response:
//	  outcome  1 byte    an Outcome
//	  reason   1 byte    a Reason
//	  shard    number    below allocator.MaxShards
//	  leader   1 byte, then that many bytes, at most MaxNodeIDLen
//	  age      number    0 if Since is unknown, else 1 + milliseconds since then
//	  result   to the end, at most MaxResultLen bytes
//
// Times are sent as durations, because nodes' clocks differ; those of a proposal count from its
// arrival. The greeting of the connection has the version.

const (
	flagFinal = 1 << iota
	flagWait
	flagClaims
	flagSpan
	flagCleared // since format 4
	flagsKnown  = flagFinal | flagWait | flagClaims | flagSpan | flagCleared
)

// maxMillis is the latest valid log time, after the year 9999.
const maxMillis = 1 << 50

// maxAge is the largest valid age of Since, in milliseconds: 100 years, which fits a time.Duration.
const maxAge = 100 * 365 * 24 * 3600 * 1000

// Errors of reading a frame; each wraps errFrame.
var (
	errFrame     = errors.New("corrupt frame")
	errTruncated = fmt.Errorf("%w: truncated", errFrame)
	errNumber    = fmt.Errorf("%w: a number is out of range", errFrame)
	errFlags     = fmt.Errorf("%w: unknown flags", errFrame)
	errEnum      = fmt.Errorf("%w: unknown outcome or reason", errFrame)
)

// requestItem is an encoded proposal.
type requestItem struct {
	final   bool
	cleared bool
	timeout time.Duration // whole milliseconds
	wait    time.Duration // whole milliseconds; 0: does not wait for units
	claims  []Claim
	span    []byte // nil: the request is not traced
	command []byte
}

// responseItem is an encoded answer.
type responseItem struct {
	age uint64 // as in the format
	Response
}

// maxHeaderLen limits an item without its command or result.
const maxHeaderLen = 8*binary.MaxVarintLen64 + 3 + MaxNodeIDLen

const maxClaimLen = 2 * binary.MaxVarintLen64

func (r requestItem) size() int {
	return maxHeaderLen + len(r.claims)*maxClaimLen + len(r.span) + len(r.command)
}

func (r requestItem) appendTo(b []byte) []byte {
	var flags byte
	if r.final {
		flags |= flagFinal
	}
	if r.cleared {
		flags |= flagCleared
	}
	wait := appendableMillis(r.wait)
	if wait > 0 {
		flags |= flagWait
	}
	claims := r.claims[:min(len(r.claims), MaxClaims)]
	if len(claims) > 0 {
		flags |= flagClaims
	}
	if r.span != nil {
		flags |= flagSpan
	}
	b = append(b, flags)
	b = binary.AppendUvarint(b, appendableMillis(r.timeout))
	if wait > 0 {
		b = binary.AppendUvarint(b, wait)
	}
	if len(claims) > 0 {
		b = appendClaims(b, claims)
	}
	b = append(b, r.span...)
	return append(b, r.command...)
}

func appendClaims(b []byte, claims []Claim) []byte {
	b = binary.AppendUvarint(b, uint64(len(claims)))
	for _, c := range claims {
		b = binary.AppendUvarint(b, min(uint64(max(c.Parked, 0)), maxMillis))
		b = binary.AppendUvarint(b, min(uint64(max(c.Units, 0)), uint64(allocator.MaxOnHand)))
	}
	return b
}

// appendableMillis rounds a duration to the format's range.
func appendableMillis(d time.Duration) uint64 {
	return uint64(min(max(d, 0), MaxTimeout) / time.Millisecond)
}

// Size implements peernet.Message.
func (r responseItem) Size() int { return maxHeaderLen + len(r.Result) }

// AppendTo implements peernet.Message.
func (r responseItem) AppendTo(b []byte) []byte {
	b = append(b, byte(r.Outcome), byte(r.Reason))
	b = binary.AppendUvarint(b, uint64(r.Shard))
	b = append(b, byte(len(r.Leader)))
	b = append(b, r.Leader...)
	b = binary.AppendUvarint(b, r.age)
	return append(b, r.Result...)
}

// toResponseItem adapts r to the format. It drops a leader hint that is too long. If the result is
// too long, the outcome becomes unknown.
func toResponseItem(r Response, now time.Time) responseItem {
	if len(r.Leader) > MaxNodeIDLen {
		r.Leader = ""
	}
	if len(r.Result) > MaxResultLen || !r.Outcome.Valid() || !r.Reason.Valid() {
		r = Response{Outcome: Unknown, Reason: ReasonInvalid, Shard: r.Shard}
	}
	item := responseItem{Response: r}
	if !r.Since.IsZero() {
		item.age = min(uint64(max(now.Sub(r.Since), 0)/time.Millisecond), maxAge) + 1
	}
	return item
}

// reader decodes a body. The slices that it returns point into it.
type reader struct {
	b   []byte
	err error
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err, r.b = err, nil
	}
}

// number reads a varint of at most limit.
func (r *reader) number(limit uint64) uint64 {
	v, n := binary.Uvarint(r.b)
	switch {
	case n == 0:
		r.fail(errTruncated)
	case n < 0 || v > limit:
		r.fail(errNumber)
	default:
		r.b = r.b[n:]
		return v
	}
	return 0
}

func (r *reader) byte() byte {
	if len(r.b) == 0 {
		r.fail(errTruncated)
		return 0
	}
	c := r.b[0]
	r.b = r.b[1:]
	return c
}

// bytes returns the next n bytes without copying them.
func (r *reader) bytes(n uint64) []byte {
	if n > uint64(len(r.b)) {
		r.fail(errTruncated)
		return nil
	}
	v := r.b[:n:n]
	r.b = r.b[n:]
	return v
}

func (r *reader) claims() (all []Claim) {
	for range r.number(MaxClaims) {
		if r.err != nil {
			return nil
		}
		all = append(all, Claim{
			Parked: allocator.Millis(r.number(maxMillis)),
			Units:  allocator.Quantity(r.number(uint64(allocator.MaxOnHand))),
		})
	}
	return all
}

// span reads milliseconds up to MaxTimeout.
func (r *reader) span() time.Duration {
	return time.Duration(r.number(uint64(MaxTimeout/time.Millisecond))) * time.Millisecond
}

// rest returns the remaining bytes, at most limit.
func (r *reader) rest(limit int) []byte {
	if len(r.b) > limit {
		r.fail(errNumber)
	}
	return r.b
}

// decodeRequest decodes a request, whose command points into b.
func decodeRequest(b []byte) (requestItem, error) {
	r := reader{b: b}
	flags := r.byte()
	if flags&^flagsKnown != 0 {
		r.fail(errFlags)
	}
	item := requestItem{final: flags&flagFinal != 0, cleared: flags&flagCleared != 0, timeout: r.span()}
	if flags&flagWait != 0 {
		item.wait = r.span()
	}
	if flags&flagClaims != 0 {
		item.claims = r.claims()
	}
	if flags&flagSpan != 0 {
		item.span = r.bytes(trace.IDLen)
	}
	item.command = r.rest(allocator.MaxCommandLen)
	return item, r.err
}

// decodeResponse decodes a response, which does not point into b.
func decodeResponse(b []byte, now time.Time) (Response, error) {
	r := reader{b: b}
	v := Response{Outcome: Outcome(r.byte()), Reason: Reason(r.byte())}
	if !v.Outcome.Valid() || !v.Reason.Valid() {
		r.fail(errEnum)
	}
	v.Shard = allocator.ShardID(r.number(allocator.MaxShards - 1))
	n := r.byte()
	if n > MaxNodeIDLen {
		r.fail(errNumber)
	}
	v.Leader = NodeID(r.bytes(uint64(n)))
	if age := r.number(maxAge + 1); age > 0 {
		v.Since = now.Add(-time.Duration(age-1) * time.Millisecond)
	}
	v.Result = bytes.Clone(r.rest(MaxResultLen))
	return v, r.err
}
