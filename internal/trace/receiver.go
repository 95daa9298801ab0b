package trace

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/slim/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"stockade/internal/keepalive"
)

// This file implements one request of OTLP/HTTP. OpenTelemetry's own exporter would add gRPC to the program.

const (
	tracesPath = "/v1/traces"
	// sendTimeout limits one export request.
	sendTimeout      = 5 * time.Second
	maxResponseBytes = 1 << 16
	// maxRetryAfter limits the pause that a receiver can ask for.
	maxRetryAfter = 10 * time.Minute
)

// receiver is the address of an OTLP receiver.
type receiver struct {
	url    *url.URL
	client *http.Client
}

// newReceiver returns the receiver with a valid base URL. It also accepts a URL that already ends in tracesPath.
func newReceiver(base string) *receiver {
	u, err := url.Parse(strings.TrimSpace(base))
	if err != nil {
		panic("trace: the receiver's URL was not validated")
	}
	if !strings.HasSuffix(u.Path, tracesPath) {
		u = u.JoinPath(tracesPath)
	}
	return &receiver{url: u, client: &http.Client{
		Transport: keepalive.NewTransport(sendTimeout, keepalive.Timeout),
		// Following a redirect would turn the POST into a GET without spans, for which a receiver might return 200.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// withoutSecrets returns a URL without its user, password and query.
func withoutSecrets(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}

// temporaryError is a failure after which OTLP asks the client to retry.
type temporaryError struct {
	error
	retryAfter time.Duration // It is 0 if the receiver has not asked for a pause.
}

// send exports spans, and returns the status of the response, or 0 if there was none. Its errors contain no secret of the URL.
func (r *receiver) send(ctx context.Context, resource *resourcepb.Resource, spans []*tracepb.Span) (status int, _ error) {
	body, err := proto.Marshal(&collectorpb.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{{
		Resource: resource, ScopeSpans: []*tracepb.ScopeSpans{{Scope: &commonpb.InstrumentationScope{Name: "stockade"}, Spans: spans}},
	}}})
	if err != nil {
		return 0, fmt.Errorf("encode %d spans: %w", len(spans), err)
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.url.String(), bytes.NewReader(body))
	if err != nil {
		return 0, fmt.Errorf("cannot create a request for %s", withoutSecrets(r.url))
	}
	request.Header.Set("Content-Type", "application/x-protobuf")
	response, err := r.client.Do(request)
	if err != nil {
		// The outer error has the URL with its user and query.
		return 0, &temporaryError{error: fmt.Errorf("%s did not respond: %w", withoutSecrets(r.url), errors.Unwrap(err))}
	}
	defer func() { _ = response.Body.Close() }()
	return response.StatusCode, r.checkResponse(response)
}

// checkResponse returns an error unless the receiver has accepted all spans.
func (r *receiver) checkResponse(response *http.Response) error {
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes)) // The status decides if the body is incomplete.
	failure := fmt.Errorf("%s returned %s", withoutSecrets(r.url), response.Status)
	switch response.StatusCode {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return &temporaryError{error: failure, retryAfter: parseRetryAfter(response.Header.Get("Retry-After"))}
	}
	if to, err := response.Location(); err == nil && response.StatusCode/100 == 3 {
		return fmt.Errorf("%w, a redirect to %s", failure, withoutSecrets(to))
	}
	if response.StatusCode/100 != 2 {
		return failure
	}
	var result collectorpb.ExportTraceServiceResponse
	_ = proto.Unmarshal(body, &result) // A body in another format reports no rejection.
	if partial := result.GetPartialSuccess(); partial.GetRejectedSpans() > 0 {
		return fmt.Errorf("%s rejected %d spans: %s", withoutSecrets(r.url), partial.GetRejectedSpans(), partial.GetErrorMessage())
	}
	return nil
}

// parseRetryAfter returns the pause in a Retry-After header, which has seconds or a time. It returns 0 for an invalid value.
func parseRetryAfter(value string) time.Duration {
	var pause time.Duration
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		pause = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(value); err == nil {
		pause = time.Until(at)
	}
	return min(max(pause, 0), maxRetryAfter)
}
