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
	// batchInterval is how long spans are gathered for one message.
	batchInterval = time.Second
	// sendTimeout bounds one message.
	sendTimeout = 5 * time.Second
	// maxQueuedSpans bounds the spans that wait to be sent, about 200 bytes each. Further ones are dropped:
	// clients decide how many requests they sample.
	maxQueuedSpans = 16_384
)

// httpClient answers redirects as they are: to follow one would turn the POST into a GET without spans,
// which a receiver may well answer with 200.
var httpClient = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

// Exporter sends spans to a receiver. It has no goroutine while there are none. All methods are safe for
// concurrent use, also of a nil Exporter, which traces nothing.
type Exporter struct {
	url      string
	resource *resourcepb.Resource
	log      *slog.Logger

	mu      sync.Mutex
	queued  []*tracepb.Span
	dropped int

	sendMu  sync.Mutex // one message at a time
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
	if len(e.queued) == maxQueuedSpans {
		e.dropped++
		return
	}
	e.queued = append(e.queued, s)
	if len(e.queued) == 1 {
		time.AfterFunc(batchInterval, func() { e.Flush(context.Background()) })
	}
}

// Flush sends the spans that have ended, and waits for that until ctx ends or some seconds have passed.
func (e *Exporter) Flush(ctx context.Context) {
	if e == nil {
		return
	}
	e.sendMu.Lock()
	defer e.sendMu.Unlock()
	e.mu.Lock()
	spans, dropped := e.queued, e.dropped
	e.queued, e.dropped = nil, 0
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
	response, err := httpClient.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, 1<<16)) // so that the connection is used again
	if to := response.Header.Get("Location"); response.StatusCode/100 == 3 && to != "" {
		return fmt.Errorf("%s returned %s, a redirect to %s", e.url, response.Status, to)
	}
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("%s returned %s", e.url, response.Status)
	}
	return nil
}
