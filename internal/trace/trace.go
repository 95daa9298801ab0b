// Package trace tells an OTLP receiver how long the steps of a request took, if its sender asked for
// that: by the sampled bit of a W3C traceparent header.
//
// The spans of all other requests are nil, and their methods do nothing. A span knows its Exporter, so
// only what takes requests from outside a process needs one.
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
	// IDLen is the length of Span.ID.
	IDLen = traceIDLen + spanIDLen
)

// Span is a step of a request. It is told when it ends; one that never ends is not. Start, Step and ID
// are safe for concurrent use.
type Span struct {
	exporter *Exporter
	data     *tracepb.Span
}

// Request begins the trace of a request here, if its sender has sampled it; else it returns nil. traceparent is
// the value of the header with that name.
func (e *Exporter) Request(traceparent string) *Span {
	if e == nil {
		return nil
	}
	id, sampled := parseTraceparent(traceparent)
	if !sampled {
		return nil
	}
	s := e.Remote(id).Start("request")
	s.data.Kind = tracepb.Span_SPAN_KIND_SERVER
	return s
}

// parseTraceparent reads a traceparent: version, trace, span and flags in lower-case hex. Later versions may add
// something behind them.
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
	id, flags := all[1:1+IDLen], all[1+IDLen]
	if [traceIDLen]byte(id) == [traceIDLen]byte{} || [spanIDLen]byte(id[traceIDLen:]) == [spanIDLen]byte{} {
		return nil, false
	}
	return id, flags&1 != 0
}

// Remote is a span of another process, by its ID; nil without an exporter or an ID.
func (e *Exporter) Remote(id []byte) *Span {
	if e == nil || len(id) != IDLen {
		return nil
	}
	return &Span{exporter: e, data: &tracepb.Span{TraceId: id[:traceIDLen:traceIDLen], SpanId: id[traceIDLen:]}}
}

// ID names the span in all processes.
func (s *Span) ID() []byte {
	if s == nil {
		return nil
	}
	return append(s.data.TraceId, s.data.SpanId...)
}

// Start begins a step of s.
func (s *Span) Start(name string) *Span {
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

// Step tells of a step of s that is over.
func (s *Span) Step(name string, from, to time.Time) {
	if step := s.Start(name); step != nil {
		step.data.StartTimeUnixNano = uint64(from.UnixNano())
		step.end(to)
	}
}

// Text adds an attribute.
func (s *Span) Text(key, value string) {
	s.setAttribute(key, &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: value}})
}

// Number adds an attribute.
func (s *Span) Number(key string, value int64) {
	s.setAttribute(key, &commonpb.AnyValue{Value: &commonpb.AnyValue_IntValue{IntValue: value}})
}

func (s *Span) setAttribute(key string, value *commonpb.AnyValue) {
	if s != nil {
		s.data.Attributes = append(s.data.Attributes, &commonpb.KeyValue{Key: key, Value: value})
	}
}

// Answered ends the span of an HTTP request.
func (s *Span) Answered(method, route string, status int) {
	s.data.Name = method + " " + route
	s.Text("http.request.method", method)
	s.Text("http.route", route)
	s.Number("http.response.status_code", int64(status))
	if status >= http.StatusInternalServerError {
		s.data.Status = &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR}
	}
	s.End()
}

// End ends the span now. It must not be changed afterwards.
func (s *Span) End() {
	if s != nil {
		s.end(time.Now())
	}
}

func (s *Span) end(at time.Time) {
	s.data.EndTimeUnixNano = uint64(at.UnixNano())
	s.exporter.add(s.data)
}

type contextKey struct{}

// With returns a context of which From returns s.
func With(ctx context.Context, s *Span) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

// From is the span that a context is for, or nil.
func From(ctx context.Context) *Span {
	s, _ := ctx.Value(contextKey{}).(*Span)
	return s
}
