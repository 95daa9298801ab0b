package admin

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/simtime"
)

// fakePorts is a transport whose host "frozen" never responds. The other hosts return status 200 and body.
type fakePorts struct {
	body   string
	writes []string // The hosts that have received a POST.
}

// RoundTrip implements http.RoundTripper.
func (p *fakePorts) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPost {
		p.writes = append(p.writes, r.URL.Host)
	}
	if r.URL.Host == "frozen" {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: http.StatusOK, ContentLength: -1, Body: io.NopCloser(strings.NewReader(p.body))}, nil
}

// TestFrozenPortIsSkipped checks that a write goes only to a port that responds.
func TestFrozenPortIsSkipped(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ports := &fakePorts{body: `{"sku":"a"}`}
		c := Client{baseURLs: []string{"http://frozen", "http://healthy"}, http: &http.Client{Transport: ports}}
		_, err := c.Do(t.Context(), Request{Method: http.MethodPost, Path: "/v1/skus/a/pause"})
		if want := []string{"healthy"}; err != nil || !slices.Equal(ports.writes, want) {
			t.Errorf("got error %v and writes to %v, want no error and writes to %v", err, ports.writes, want)
		}
	})
}

// TestForeignSuccess checks that a command does not report success for a response from somewhere else.
func TestForeignSuccess(t *testing.T) {
	for _, body := range []string{"", "<html>Sign in</html>", "null", "[]", `{"sku":`} {
		c := New("http://proxy", &http.Client{Transport: &fakePorts{body: body}})
		_, err := c.Do(t.Context(), Request{Method: http.MethodDelete, Path: "/v1/skus/a"})
		if err == nil || !strings.Contains(err.Error(), "outcome is unknown") {
			t.Errorf("body %q: got %v, want an unknown outcome", body, err)
		}
	}
}

// TestForeignStream checks that an export, for example, does not replace a file with the login page of a proxy.
func TestForeignStream(t *testing.T) {
	for _, body := range []string{"", "<html>Sign in</html>"} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
		_, err := New(proxy.URL, proxy.Client()).Stream(t.Context(), Request{Method: http.MethodGet, Path: "/v1/skus/export"})
		proxy.Close()
		if err == nil || !strings.Contains(err.Error(), "outcome is unknown") {
			t.Errorf("body %q: got %v, want an unknown outcome", body, err)
		}
	}
}

// patientTransport ignores deadlines, so that a probe over a real connection succeeds on a slow machine too.
type patientTransport struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (p patientTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return p.RoundTripper.RoundTrip(r.WithContext(context.WithoutCancel(r.Context())))
}

// TestWriteIsNotSentToSecondPort stops a node after it has read a write on the connection of the probe.
func TestWriteIsNotSentToSecondPort(t *testing.T) {
	var writes atomic.Int32
	var dying *httptest.Server
	dying = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", "0") // This lets the client reuse the connection.
		if r.Method == http.MethodPost {
			writes.Add(1)
			_ = dying.Listener.Close()
			panic(http.ErrAbortHandler)
		}
	}))
	defer dying.Close()
	healthy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		writes.Add(1)
		_, _ = io.WriteString(w, "{}")
	}))
	defer healthy.Close()

	c := Client{baseURLs: []string{dying.URL, healthy.URL}, http: &http.Client{Transport: patientTransport{dying.Client().Transport}}}
	_, err := c.Do(t.Context(), Request{Method: http.MethodPost, Path: "/v1/bulk", Header: map[string]string{"Idempotency-Key": "k"}})
	if err == nil || writes.Load() != 1 {
		t.Errorf("got error %v after %d writes, want an error after one write", err, writes.Load())
	}
}
