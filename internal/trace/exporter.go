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

	"stockade/internal/keepalive"
)

const (
	// batchInterval is how long spans are collected before they are exported in one request.
	batchInterval = time.Second
	// sendTimeout limits one export request.
	sendTimeout = 5 * time.Second
	// maxQueuedSpans limits the spans that wait to be exported, which take about 200 bytes each. Further spans are
	// dropped. The limit is needed because clients decide how many requests are sampled.
	maxQueuedSpans = 16_384
)

// httpClient does not follow redirects. Following one would turn the POST into a GET without spans, for which a
// receiver might return 200.
var httpClient = &http.Client{
	Transport:     keepalive.NewTransport(sendTimeout, keepalive.Timeout),
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// Exporter sends spans to an OTLP receiver. It runs no goroutine while no spans are queued. All methods are safe
// for concurrent use. A nil Exporter is valid and traces nothing.
type Exporter struct {
	url      string
	resource *resourcepb.Resource
	log      *slog.Logger

	mu      sync.Mutex
	queued  []*tracepb.Span
	dropped int

	sendMu           sync.Mutex // serializes export requests
	lastExportFailed bool       // The last export failed. Guarded by sendMu.
}

// New returns an exporter for the OTLP/HTTP receiver with the given base URL. It returns nil if url is empty. The
// arguments instance and version identify this process in the exported spans.
func New(url, instance, version string, log *slog.Logger) *Exporter {
	if url == "" {
		return nil
	}
	process := &Span{data: new(tracepb.Span)} // only used to build the resource attributes
	process.SetString("service.name", "stockade")
	process.SetString("service.instance.id", instance)
	process.SetString("service.version", version)
	return &Exporter{
		url:      strings.TrimSuffix(url, "/") + "/v1/traces",
		resource: &resourcepb.Resource{Attributes: process.data.Attributes},
		log:      log,
	}
}

// enqueue queues a finished span, and schedules an export if none is scheduled. It drops the span if the queue is full.
func (e *Exporter) enqueue(s *tracepb.Span) {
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

// Flush exports the queued spans. The request is canceled when ctx ends or after sendTimeout.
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
	if err != nil && !e.lastExportFailed {
		e.log.Warn("cannot export traces; dropping them until the receiver is available (check --otlp)", "error", err)
	}
	if dropped > 0 {
		e.log.Warn("dropping spans because too many requests are sampled; lower the sampling rate in your clients", "spans_lost", dropped)
	}
	e.lastExportFailed = err != nil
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
	// Drain the body, so that the connection can be reused.
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, 1<<16))
	if to := response.Header.Get("Location"); response.StatusCode/100 == 3 && to != "" {
		return fmt.Errorf("%s returned %s, a redirect to %s", e.url, response.Status, to)
	}
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("%s returned %s", e.url, response.Status)
	}
	return nil
}
