// Package trace reports the duration of each step of a request to an OTLP receiver. A request is traced only if the
// client has set the sampled flag in a W3C traceparent header.
//
// All other requests have nil spans, whose methods do nothing. A span refers to its Exporter, so only the code that
// accepts requests from outside the process needs an Exporter.
package trace

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"net/http"
	"time"

	commonpb "go.opentelemetry.io/proto/slim/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"
)

const (
	traceIDLen = 16
	spanIDLen  = 8
	// CombinedIDLen is the length of Span.CombinedID.
	CombinedIDLen = traceIDLen + spanIDLen
)

// Span is one step of a request. It is exported when it ends, so a span that never ends is never exported.
// StartChild, RecordChild and CombinedID are safe for concurrent use.
type Span struct {
	exporter *Exporter
	data     *tracepb.Span
}

// StartRequest starts the server span of a request, given the value of its traceparent header. It returns nil if
// the request is not sampled.
func (e *Exporter) StartRequest(traceparent string) *Span {
	if e == nil {
		return nil
	}
	id, sampled := parseTraceparent(traceparent)
	if !sampled {
		return nil
	}
	s := e.RemoteSpan(id).StartChild("request")
	s.data.Kind = tracepb.Span_SPAN_KIND_SERVER
	return s
}

// parseTraceparent parses a traceparent header, which has a version, a trace ID, a span ID and flags in lower-case
// hexadecimal. Versions after 00 may append more fields. It returns the two IDs concatenated, and whether the
// sampled flag is set. An invalid header counts as not sampled.
func parseTraceparent(parent string) (id []byte, sampled bool) {
	const length = len("00-") + 2*traceIDLen + len("-") + 2*spanIDLen + len("-01")
	if len(parent) < length || len(parent) > length && (parent[:2] == "00" || parent[length] != '-') {
		return nil, false
	}
	parts := [...]string{parent[:2], parent[3:35], parent[36:52], parent[53:55]}
	if parent[2] != '-' || parent[35] != '-' || parent[52] != '-' || parts[0] == "ff" {
		return nil, false
	}
	var all []byte
	for _, part := range parts {
		b, err := hex.DecodeString(part)
		if err != nil || hex.EncodeToString(b) != part {
			return nil, false
		}
		all = append(all, b...)
	}
	id, flags := all[1:1+CombinedIDLen], all[1+CombinedIDLen]
	if [traceIDLen]byte(id) == [traceIDLen]byte{} || [spanIDLen]byte(id[traceIDLen:]) == [spanIDLen]byte{} {
		return nil, false
	}
	return id, flags&1 != 0
}

// RemoteSpan returns a handle for the span with the given ID in another process, to use as the parent of local
// spans. It returns nil if e is nil or the ID is invalid.
func (e *Exporter) RemoteSpan(id []byte) *Span {
	if e == nil || len(id) != CombinedIDLen {
		return nil
	}
	return &Span{exporter: e, data: &tracepb.Span{TraceId: id[:traceIDLen:traceIDLen], SpanId: id[traceIDLen:]}}
}

// CombinedID returns the trace ID followed by the span ID, which identifies the span across processes. It returns nil
// if s is nil.
func (s *Span) CombinedID() []byte {
	if s == nil {
		return nil
	}
	return append(s.data.TraceId, s.data.SpanId...)
}

// StartChild starts a child span of s. It returns nil if s is nil.
func (s *Span) StartChild(name string) *Span {
	if s == nil {
		return nil
	}
	id := make([]byte, spanIDLen)
	_, _ = rand.Read(id) // it never fails
	return &Span{exporter: s.exporter, data: &tracepb.Span{
		TraceId: s.data.TraceId, SpanId: id, ParentSpanId: s.data.SpanId, Name: name,
		Kind: tracepb.Span_SPAN_KIND_INTERNAL, StartTimeUnixNano: uint64(time.Now().UnixNano()),
	}}
}

// RecordChild records a child span of s that has already finished, with the given start and end.
func (s *Span) RecordChild(name string, from, to time.Time) {
	if step := s.StartChild(name); step != nil {
		step.data.StartTimeUnixNano = uint64(from.UnixNano())
		step.end(to)
	}
}

// SetString adds a string attribute to the span.
func (s *Span) SetString(key, value string) {
	s.setAttribute(key, &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: value}})
}

// SetInt adds an integer attribute to the span.
func (s *Span) SetInt(key string, value int64) {
	s.setAttribute(key, &commonpb.AnyValue{Value: &commonpb.AnyValue_IntValue{IntValue: value}})
}

func (s *Span) setAttribute(key string, value *commonpb.AnyValue) {
	if s != nil {
		s.data.Attributes = append(s.data.Attributes, &commonpb.KeyValue{Key: key, Value: value})
	}
}

// EndHTTPRequest ends the span of an HTTP request, and records its method, route and status. Unlike the other
// methods, it requires a span that is not nil.
func (s *Span) EndHTTPRequest(method, route string, status int) {
	s.data.Name = method + " " + route
	s.SetString("http.request.method", method)
	s.SetString("http.route", route)
	s.SetInt("http.response.status_code", int64(status))
	if status >= http.StatusInternalServerError {
		s.data.Status = &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR}
	}
	s.End()
}

// End ends the span and queues it for export. The span must not be modified afterwards.
func (s *Span) End() {
	if s != nil {
		s.end(time.Now())
	}
}

func (s *Span) end(at time.Time) {
	s.data.EndTimeUnixNano = uint64(at.UnixNano())
	s.exporter.enqueue(s.data)
}

type contextKey struct{}

// ContextWithSpan returns a copy of ctx that carries s.
func ContextWithSpan(ctx context.Context, s *Span) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

// FromContext returns the span that ctx carries, or nil if there is none.
func FromContext(ctx context.Context) *Span {
	s, _ := ctx.Value(contextKey{}).(*Span)
	return s
}
