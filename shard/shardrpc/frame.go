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
//	    parked number    log time in milliseconds, at most maxLogTime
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
	flagNoPull = 1 << iota
	flagWait
	flagDemands
	flagSpan
	flagRedirected // since format 4
	flagsKnown     = flagNoPull | flagWait | flagDemands | flagSpan | flagRedirected
)

// maxLogTime is the latest valid log time, after the year 9999.
const maxLogTime = 1 << 50

// maxOutageAge is the largest valid age of Since, in milliseconds: 100 years, which fits a time.Duration.
const maxOutageAge = 100 * 365 * 24 * 3600 * 1000

// Errors of reading a frame; each wraps errFrame.
var (
	errFrame          = errors.New("corrupt frame")
	errTruncated      = fmt.Errorf("%w: truncated", errFrame)
	errOutOfRange     = fmt.Errorf("%w: a number is out of range", errFrame)
	errUnknownFlags   = fmt.Errorf("%w: unknown flags", errFrame)
	errUnknownOutcome = fmt.Errorf("%w: unknown outcome or reason", errFrame)
)

// wireRequest is an encoded proposal.
type wireRequest struct {
	noPull     bool
	redirected bool
	timeout    time.Duration // whole milliseconds
	wait       time.Duration // whole milliseconds; 0: does not wait for units
	demands    []Claim
	spanID     []byte // nil: the request is not traced
	command    []byte
}

// wireResponse is an encoded answer.
type wireResponse struct {
	outageAge uint64 // as in the format
	Response
}

// maxHeaderLen limits an item without its command or result.
const maxHeaderLen = 8*binary.MaxVarintLen64 + 3 + MaxNodeIDLen

const maxDemandLen = 2 * binary.MaxVarintLen64

func (r wireRequest) size() int {
	return maxHeaderLen + len(r.demands)*maxDemandLen + len(r.spanID) + len(r.command)
}

func (r wireRequest) appendTo(b []byte) []byte {
	var flags byte
	if r.noPull {
		flags |= flagNoPull
	}
	if r.redirected {
		flags |= flagRedirected
	}
	wait := clampedMillis(r.wait)
	if wait > 0 {
		flags |= flagWait
	}
	demands := r.demands[:min(len(r.demands), MaxClaims)]
	if len(demands) > 0 {
		flags |= flagDemands
	}
	if r.spanID != nil {
		flags |= flagSpan
	}
	b = append(b, flags)
	b = binary.AppendUvarint(b, clampedMillis(r.timeout))
	if wait > 0 {
		b = binary.AppendUvarint(b, wait)
	}
	if len(demands) > 0 {
		b = appendDemands(b, demands)
	}
	b = append(b, r.spanID...)
	return append(b, r.command...)
}

func appendDemands(b []byte, demands []Claim) []byte {
	b = binary.AppendUvarint(b, uint64(len(demands)))
	for _, c := range demands {
		b = binary.AppendUvarint(b, min(uint64(max(c.Parked, 0)), maxLogTime))
		b = binary.AppendUvarint(b, min(uint64(max(c.Units, 0)), uint64(allocator.MaxOnHand)))
	}
	return b
}

// clampedMillis rounds a duration to the format's range.
func clampedMillis(d time.Duration) uint64 {
	return uint64(min(max(d, 0), MaxTimeout) / time.Millisecond)
}

// Size implements peernet.Message.
func (r wireResponse) Size() int { return maxHeaderLen + len(r.Result) }

// AppendTo implements peernet.Message.
func (r wireResponse) AppendTo(b []byte) []byte {
	b = append(b, byte(r.Outcome), byte(r.Reason))
	b = binary.AppendUvarint(b, uint64(r.Shard))
	b = append(b, byte(len(r.Leader)))
	b = append(b, r.Leader...)
	b = binary.AppendUvarint(b, r.outageAge)
	return append(b, r.Result...)
}

// toWireResponse adapts r to the format. It drops a leader hint that is too long. If the result is
// too long, the outcome becomes unknown.
func toWireResponse(r Response, now time.Time) wireResponse {
	if len(r.Leader) > MaxNodeIDLen {
		r.Leader = ""
	}
	if len(r.Result) > MaxResultLen || !r.Outcome.Valid() || !r.Reason.Valid() {
		r = Response{Outcome: Unknown, Reason: ReasonInvalid, Shard: r.Shard}
	}
	item := wireResponse{Response: r}
	if !r.Since.IsZero() {
		item.outageAge = min(uint64(max(now.Sub(r.Since), 0)/time.Millisecond), maxOutageAge) + 1
	}
	return item
}

// frameDecoder decodes a body. The slices that it returns point into it.
type frameDecoder struct {
	b   []byte
	err error
}

func (r *frameDecoder) fail(err error) {
	if r.err == nil {
		r.err, r.b = err, nil
	}
}

// uvarint reads a varint of at most limit.
func (r *frameDecoder) uvarint(limit uint64) uint64 {
	v, n := binary.Uvarint(r.b)
	switch {
	case n == 0:
		r.fail(errTruncated)
	case n < 0 || v > limit:
		r.fail(errOutOfRange)
	default:
		r.b = r.b[n:]
		return v
	}
	return 0
}

func (r *frameDecoder) byte() byte {
	if len(r.b) == 0 {
		r.fail(errTruncated)
		return 0
	}
	c := r.b[0]
	r.b = r.b[1:]
	return c
}

// bytes returns the next n bytes without copying them.
func (r *frameDecoder) bytes(n uint64) []byte {
	if n > uint64(len(r.b)) {
		r.fail(errTruncated)
		return nil
	}
	v := r.b[:n:n]
	r.b = r.b[n:]
	return v
}

func (r *frameDecoder) demands() (all []Claim) {
	for range r.uvarint(MaxClaims) {
		if r.err != nil {
			return nil
		}
		all = append(all, Claim{
			Parked: allocator.Millis(r.uvarint(maxLogTime)),
			Units:  allocator.Quantity(r.uvarint(uint64(allocator.MaxOnHand))),
		})
	}
	return all
}

// duration reads milliseconds up to MaxTimeout.
func (r *frameDecoder) duration() time.Duration {
	return time.Duration(r.uvarint(uint64(MaxTimeout/time.Millisecond))) * time.Millisecond
}

// rest returns the remaining bytes, at most limit.
func (r *frameDecoder) rest(limit int) []byte {
	if len(r.b) > limit {
		r.fail(errOutOfRange)
	}
	return r.b
}

// decodeRequest decodes a request, whose command points into b.
func decodeRequest(b []byte) (wireRequest, error) {
	r := frameDecoder{b: b}
	flags := r.byte()
	if flags&^flagsKnown != 0 {
		r.fail(errUnknownFlags)
	}
	item := wireRequest{noPull: flags&flagNoPull != 0, redirected: flags&flagRedirected != 0, timeout: r.duration()}
	if flags&flagWait != 0 {
		item.wait = r.duration()
	}
	if flags&flagDemands != 0 {
		item.demands = r.demands()
	}
	if flags&flagSpan != 0 {
		item.spanID = r.bytes(trace.IDLen)
	}
	item.command = r.rest(allocator.MaxCommandLen)
	return item, r.err
}

// decodeResponse decodes a response, which does not point into b.
func decodeResponse(b []byte, now time.Time) (Response, error) {
	r := frameDecoder{b: b}
	v := Response{Outcome: Outcome(r.byte()), Reason: Reason(r.byte())}
	if !v.Outcome.Valid() || !v.Reason.Valid() {
		r.fail(errUnknownOutcome)
	}
	v.Shard = allocator.ShardID(r.uvarint(allocator.MaxShards - 1))
	n := r.byte()
	if n > MaxNodeIDLen {
		r.fail(errOutOfRange)
	}
	v.Leader = NodeID(r.bytes(uint64(n)))
	if age := r.uvarint(maxOutageAge + 1); age > 0 {
		v.Since = now.Add(-time.Duration(age-1) * time.Millisecond)
	}
	v.Result = bytes.Clone(r.rest(MaxResultLen))
	return v, r.err
}
