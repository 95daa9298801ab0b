package trace

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"stockade/internal/testutil/simtime"
)

// fakeReceiver returns the given responses in turn, and then 200. A nil response is a broken connection.
type fakeReceiver struct {
	mu        sync.Mutex
	responses []*http.Response
	paths     []string
	spans     []int // The number of spans in each request.
	log       bytes.Buffer
}

func (f *fakeReceiver) RoundTrip(r *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(r.Body)
	var request collectorpb.ExportTraceServiceRequest
	if err := proto.Unmarshal(body, &request); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.paths = append(f.paths, r.URL.RequestURI())
	f.spans = append(f.spans, len(request.GetResourceSpans()[0].GetScopeSpans()[0].GetSpans()))
	next := newResponse(http.StatusOK, nil)
	if len(f.responses) > 0 {
		next, f.responses = f.responses[0], f.responses[1:]
	}
	if next == nil {
		return nil, errors.New("connection reset")
	}
	next.Request = r
	return next, nil
}

func newResponse(status int, body []byte, header ...string) *http.Response {
	r := &http.Response{StatusCode: status, Status: http.StatusText(status), Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(body))}
	if len(header) > 0 {
		r.Header.Set(header[0], header[1])
	}
	return r
}

// exportOneSpan queues a span for the receiver, and returns the exporter.
func (f *fakeReceiver) exportOneSpan(url string) *Exporter {
	e := New(url, "", "", slog.New(slog.NewTextHandler(&f.log, nil)))
	e.receiver.client.Transport = f
	endSpans(e, 1)
	return e
}

func endSpans(e *Exporter, n int) {
	for range n {
		e.RemoteSpan(make([]byte, CombinedIDLen)).StartChild("a step").End()
	}
}

// spansAfter waits, and returns the number of spans in each request so far.
func (f *fakeReceiver) spansAfter(d time.Duration) []int {
	time.Sleep(d)
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.spans
}

func TestOnlyTemporaryFailuresAreRetried(t *testing.T) {
	for status, want := range map[int]int{0: 2, 429: 2, 502: 2, 503: 2, 504: 2, 200: 1, 400: 1, 401: 1, 500: 1} {
		simtime.Test(t, func(t *testing.T) {
			f := &fakeReceiver{responses: []*http.Response{nil}}
			if status != 0 {
				f.responses[0] = newResponse(status, nil)
			}
			f.exportOneSpan("http://collector")
			if got := f.spansAfter(time.Hour); len(got) != want {
				t.Errorf("after status %d, the receiver got %d requests, want %d", status, len(got), want)
			}
		})
	}
}

func TestRetryWaitsAndStaysBounded(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		f := &fakeReceiver{responses: []*http.Response{newResponse(http.StatusServiceUnavailable, nil, "Retry-After", "60")}}
		e := f.exportOneSpan("http://collector")
		f.spansAfter(2 * batchInterval)
		endSpans(e, maxQueuedSpans)
		if got := f.spansAfter(50 * time.Second); len(got) != 1 {
			t.Errorf("before Retry-After, the requests had %v spans, want one request", got)
		}
		if got := f.spansAfter(time.Hour); len(got) != 2 || got[1] != maxQueuedSpans {
			t.Errorf("the requests had %v spans, want a retry with %d", got, maxQueuedSpans)
		}
	})
}

func TestLogHasNoSecretOfTheURL(t *testing.T) {
	partial, err := proto.Marshal(&collectorpb.ExportTraceServiceResponse{
		PartialSuccess: &collectorpb.ExportTracePartialSuccess{RejectedSpans: 1, ErrorMessage: "too old"},
	})
	if err != nil {
		t.Fatal(err)
	}
	for want, response := range map[string]*http.Response{
		"connection reset":          nil,
		"Unauthorized":              newResponse(http.StatusUnauthorized, nil),
		"redirect to":               newResponse(http.StatusFound, nil, "Location", "/login?key=secret"),
		"rejected 1 spans: too old": newResponse(http.StatusOK, partial),
	} {
		f := &fakeReceiver{responses: []*http.Response{response}}
		f.exportOneSpan("http://secret:secret@collector?key=secret").Flush(t.Context())
		if log := f.log.String(); !strings.Contains(log, want) || strings.Contains(log, "secret") {
			t.Errorf("the log has %q, want %q and no secret", log, want)
		}
	}
}

func TestReceiverPath(t *testing.T) {
	for url, want := range map[string]string{
		"http://collector":                "/v1/traces",
		"http://collector/":               "/v1/traces",
		"http://collector/otlp/?key=a":    "/otlp/v1/traces?key=a",
		"http://collector/otlp/v1/traces": "/otlp/v1/traces",
	} {
		f := new(fakeReceiver)
		f.exportOneSpan(url).Flush(t.Context())
		if len(f.paths) != 1 || f.paths[0] != want {
			t.Errorf("for %s, the receiver got requests for %q, want %s", url, f.paths, want)
		}
	}
}

func TestOverflowDuringOutageIsLogged(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		f := &fakeReceiver{responses: []*http.Response{nil, nil, nil}}
		e := f.exportOneSpan("http://collector")
		f.spansAfter(batchInterval)
		endSpans(e, maxQueuedSpans+4)
		f.spansAfter(2 * batchInterval)
		endSpans(e, 2)
		f.spansAfter(time.Hour)
		if log := f.log.String(); !strings.Contains(log, "spans_lost=7\n") {
			t.Errorf("the log has %q, want 7 lost spans", log)
		}
	})
}

func TestEachKindOfFailureIsLoggedOnce(t *testing.T) {
	f := new(fakeReceiver)
	for rejected := range int64(2) {
		partial, err := proto.Marshal(&collectorpb.ExportTraceServiceResponse{
			PartialSuccess: &collectorpb.ExportTracePartialSuccess{RejectedSpans: rejected + 1},
		})
		if err != nil {
			t.Fatal(err)
		}
		f.responses = append(f.responses, newResponse(http.StatusOK, partial))
	}
	f.responses = append(f.responses, newResponse(http.StatusUnauthorized, nil), newResponse(http.StatusUnauthorized, nil))
	e := f.exportOneSpan("http://collector")
	for range f.responses {
		endSpans(e, 1)
		e.Flush(t.Context())
	}
	if log := f.log.String(); strings.Count(log, "rejected") != 1 || strings.Count(log, "Unauthorized") != 1 {
		t.Errorf("the log has %q, want one partial rejection and one 401", log)
	}
}

// stalledReceiver never responds.
type stalledReceiver struct{}

func (stalledReceiver) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestStalledReceiverDoesNotDelayTheStop(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		e := New("http://receiver", "", "", slog.New(slog.DiscardHandler))
		e.receiver.client.Transport = stalledReceiver{}
		endSpans(e, 1)
		time.Sleep(batchInterval)
		synctest.Wait()
		const stopTimeout = sendTimeout / 5
		ctx, cancel := context.WithTimeout(t.Context(), stopTimeout)
		defer cancel()
		began := time.Now()
		e.Flush(ctx)
		if waited := time.Since(began); waited != stopTimeout {
			t.Errorf("Flush took %v of virtual time during an export, want %v", waited, stopTimeout)
		}
		e.Flush(t.Context()) // This waits for the export, and cancels its retry.
	})
}
