package trace

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	commonpb "go.opentelemetry.io/proto/slim/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

const (
	// sendEvery is how long spans are gathered for one message.
	sendEvery = time.Second
	// sendTimeout bounds one message.
	sendTimeout = 5 * time.Second
	// maxWaiting bounds the spans that wait to be sent, about 200 bytes each. Further ones are dropped:
	// clients decide how many requests they sample.
	maxWaiting = 16_384
)

// receivers answers redirects as they are: to follow one would turn the POST into a GET without spans,
// which a receiver may well answer with 200.
var receivers = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

// Exporter sends spans to a receiver. It has no goroutine while there are none. All methods are safe for
// concurrent use, also of a nil Exporter, which traces nothing.
type Exporter struct {
	url      string
	resource *resourcepb.Resource
	log      *slog.Logger

	mu      sync.Mutex
	waiting []*tracepb.Span
	dropped int

	sending sync.Mutex // one message at a time
	failing bool       // the last one was not taken; guarded by sending
}

// New returns an exporter to a receiver of OTLP over HTTP, by its base URL; nil if that is empty. instance
// and version say which process the spans are of.
func New(url, instance, version string, log *slog.Logger) *Exporter {
	if url == "" {
		return nil
	}
	process := &Span{data: new(tracepb.Span)} // for its attributes
	process.Text("service.name", "stockade")
	process.Text("service.instance.id", instance)
	process.Text("service.version", version)
	return &Exporter{url: strings.TrimSuffix(url, "/") + "/v1/traces", resource: &resourcepb.Resource{Attributes: process.data.Attributes}, log: log}
}

// add has a span sent soon.
func (e *Exporter) add(s *tracepb.Span) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.waiting) == maxWaiting {
		e.dropped++
		return
	}
	e.waiting = append(e.waiting, s)
	if len(e.waiting) == 1 {
		time.AfterFunc(sendEvery, func() { e.Flush(context.Background()) })
	}
}

// Flush sends the spans that have ended, and waits for that until ctx ends or some seconds have passed.
func (e *Exporter) Flush(ctx context.Context) {
	if e == nil {
		return
	}
	e.sending.Lock()
	defer e.sending.Unlock()
	e.mu.Lock()
	spans, dropped := e.waiting, e.dropped
	e.waiting, e.dropped = nil, 0
	e.mu.Unlock()
	if len(spans) == 0 {
		return
	}
	err := e.send(ctx, spans)
	if err != nil && !e.failing {
		e.log.Warn("cannot export traces; dropping them until the receiver is available (check --otlp)", "error", err)
	}
	if dropped > 0 {
		e.log.Warn("dropping spans because too many requests are sampled; lower the sampling rate in your clients", "spans_lost", dropped)
	}
	e.failing = err != nil
}

func (e *Exporter) send(ctx context.Context, spans []*tracepb.Span) error {
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: []*tracepb.ResourceSpans{{
		Resource: e.resource, ScopeSpans: []*tracepb.ScopeSpans{{Scope: &commonpb.InstrumentationScope{Name: "stockade"}, Spans: spans}},
	}}})
	if err != nil {
		return fmt.Errorf("encode %d spans: %w", len(spans), err)
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/x-protobuf")
	answer, err := receivers.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()
	_, _ = io.Copy(io.Discard, io.LimitReader(answer.Body, 1<<16)) // so that the connection is used again
	if to := answer.Header.Get("Location"); answer.StatusCode/100 == 3 && to != "" {
		return fmt.Errorf("%s returned %s, a redirect to %s", e.url, answer.Status, to)
	}
	if answer.StatusCode/100 != 2 {
		return fmt.Errorf("%s returned %s", e.url, answer.Status)
	}
	return nil
}
