package trace

import (
	"bytes"
	"encoding/hex"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestTraceparent checks with headers from the W3C recommendation that invalid and unsampled requests are not
// traced.
func TestTraceparent(t *testing.T) {
	const id = "4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7"
	e := New("http://127.0.0.1:1", "", "", nil)
	for parent, traced := range map[string]bool{
		"00-" + id + "-01":       true,
		"00-" + id + "-03":       true, // flags of later versions
		"cc-" + id + "-01-more":  true, // a later version
		"00-" + id + "-00":       false,
		"00-" + id + "-01-more":  false,
		"cc-" + id + "-01more":   false,
		"ff-" + id + "-01":       false,
		"00-" + id + "-0":        false,
		"00-" + id + "_01":       false,
		"00-" + id[:47] + "-01-": false,
		"00-4BF92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01": false,
		"00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01": false,
		"00-00000000000000000000000000000000-00f067aa0ba902b7-01": false,
		"": false,
	} {
		s := e.StartRequest(parent)
		if (s != nil) != traced {
			t.Errorf("%q: traced is %t, want %t", parent, s != nil, traced)
		}
		if s != nil && hex.EncodeToString(s.data.TraceId)+"-"+hex.EncodeToString(s.data.ParentSpanId) != id {
			t.Errorf("%q: the span is %v, want trace and parent %s", parent, s.data, id)
		}
	}
	if New("", "", "", nil).StartRequest("00-"+id+"-01") != nil {
		t.Error("a request is traced without a receiver")
	}
}

// TestRedirectIsAFailure checks that the exporter does not follow a redirect, and logs its target.
func TestRedirectIsAFailure(t *testing.T) {
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			http.Redirect(w, r, "/otlp/v1/traces", http.StatusMovedPermanently)
		}
	}))
	defer receiver.Close()
	var log bytes.Buffer
	e := New(receiver.URL, "", "", slog.New(slog.NewTextHandler(&log, nil)))
	e.RemoteSpan(make([]byte, CombinedIDLen)).StartChild("a step").End()
	e.Flush(t.Context())
	if !strings.Contains(log.String(), "/otlp/v1/traces") {
		t.Errorf("the log has %q, want the redirect's target", &log)
	}
}
