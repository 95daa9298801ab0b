package trace

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	resourcepb "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"
)

const (
	// batchInterval is how long spans are collected before they are exported in one request.
	batchInterval = time.Second
	// maxRetryDelay limits the pause before a retry, unless the receiver asks for a longer one.
	maxRetryDelay = 30 * time.Second
	// maxQueuedSpans limits the spans that wait to be exported, which take about 200 bytes each. Further spans are
	// dropped. The limit is needed because clients decide how many requests are sampled.
	maxQueuedSpans = 16_384
)

// Exporter sends spans to an OTLP receiver. It runs no goroutine while no spans are queued. All methods are safe
// for concurrent use. A nil Exporter is valid and traces nothing.
type Exporter struct {
	receiver *receiver
	resource *resourcepb.Resource
	log      *slog.Logger

	mu      sync.Mutex
	queued  []*tracepb.Span
	dropped int         // The number of dropped spans that have not been logged.
	timer   *time.Timer // It starts the next export, and is nil if none is scheduled.

	sendTurn         chan struct{} // This lock, whose wait can be canceled, serializes exports and guards the following fields.
	lastExportFailed bool          // The last export failed.
	lastStatus       int           // The status of the last response, or 0 if the last export got none.
	backoff          time.Duration // The pause before the last retry, or 0 if the last export needed none.
}

// New returns an exporter for the OTLP/HTTP receiver with the given base URL, which must be valid. It returns nil if url is
// empty. The arguments instance and version identify this process in the exported spans.
func New(url, instance, version string, log *slog.Logger) *Exporter {
	if url == "" {
		return nil
	}
	process := &Span{data: new(tracepb.Span)} // only used to build the resource attributes
	process.SetString("service.name", "stockade")
	process.SetString("service.instance.id", instance)
	process.SetString("service.version", version)
	return &Exporter{
		receiver: newReceiver(url),
		resource: &resourcepb.Resource{Attributes: process.data.Attributes},
		log:      log,
		sendTurn: make(chan struct{}, 1),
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
	if e.timer == nil {
		e.scheduleExport(batchInterval)
	}
}

// scheduleExport replaces any scheduled export with one after the delay. The caller holds mu.
func (e *Exporter) scheduleExport(delay time.Duration) {
	if e.timer != nil {
		e.timer.Stop()
	}
	e.timer = time.AfterFunc(delay, func() { e.export(context.Background(), true) })
}

// Flush exports the queued spans at once and without a retry, as a stopping process must. It returns when ctx ends or
// after sendTimeout, even if an earlier export is still waiting for the receiver.
func (e *Exporter) Flush(ctx context.Context) {
	if e == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	e.export(ctx, false)
}

// export sends the queued spans, and schedules the next export if spans are left.
func (e *Exporter) export(ctx context.Context, mayRetry bool) {
	select {
	case e.sendTurn <- struct{}{}:
	case <-ctx.Done():
		return
	}
	defer func() { <-e.sendTurn }()
	e.mu.Lock()
	spans := e.queued
	e.queued = nil
	e.mu.Unlock()

	var err error
	if len(spans) > 0 {
		err = e.send(ctx, spans)
	}
	temporary, isTemporary := errors.AsType[*temporaryError](err)
	willRetry := isTemporary && mayRetry
	if !willRetry {
		e.logDroppedSpans()
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	if willRetry {
		e.requeue(spans)
		e.backoff = min(max(2*e.backoff, batchInterval), maxRetryDelay)
		jitter := rand.N(e.backoff / 2) // All processes would otherwise retry together.
		e.scheduleExport(max(e.backoff+jitter, temporary.retryAfter))
		return
	}
	e.backoff = 0
	if len(e.queued) > 0 {
		e.scheduleExport(batchInterval)
	} else if e.timer != nil {
		e.timer.Stop()
		e.timer = nil
	}
}

// requeue puts spans in front of the queue, and drops the newest ones if it overflows. The caller holds mu.
func (e *Exporter) requeue(spans []*tracepb.Span) {
	kept := min(len(e.queued), maxQueuedSpans-len(spans))
	e.dropped += len(e.queued) - kept
	e.queued = slices.Concat(spans, e.queued[:kept])
}

// send exports spans, and logs the first of consecutive failures with the same status. The caller holds sendTurn.
func (e *Exporter) send(ctx context.Context, spans []*tracepb.Span) error {
	status, err := e.receiver.send(ctx, e.resource, spans)
	if err != nil && (!e.lastExportFailed || status != e.lastStatus) {
		e.log.Warn("cannot export traces; spans may be lost until the receiver accepts them (check --otlp)", "error", err)
	}
	e.lastExportFailed, e.lastStatus = err != nil, status
	return err
}

// logDroppedSpans logs the number of spans that did not fit into the queue since its last call.
func (e *Exporter) logDroppedSpans() {
	e.mu.Lock()
	dropped := e.dropped
	e.dropped = 0
	e.mu.Unlock()
	if dropped > 0 {
		e.log.Warn("dropping spans because the queue is full; check the receiver, or lower the sampling rate in your clients", "spans_lost", dropped)
	}
}
