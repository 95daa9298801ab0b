package admin

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/cmd/stockade/settings"
)

func newHTTPClientWithToken(t *testing.T, token string) *http.Client {
	client, err := NewHTTPClient(settings.Values{"certs": {}, "token": {Text: token}})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// TestTokenStaysWithItsServer checks that the token is sent only until a redirect leads to another server.
func TestTokenStaysWithItsServer(t *testing.T) {
	// Each server redirects to the URL in the query, or else responds with the Authorization header.
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery != "" {
			http.Redirect(w, r, r.URL.RawQuery, http.StatusTemporaryRedirect)
			return
		}
		_, _ = io.WriteString(w, r.Header.Get("Authorization"))
	})
	own, other := httptest.NewServer(handler), httptest.NewServer(handler)
	defer own.Close()
	defer other.Close()
	client := newHTTPClientWithToken(t, "secret")
	for name, tt := range map[string]struct {
		route []string
		want  string
	}{
		"no redirect":             {[]string{own.URL}, "Bearer secret"},
		"the same server":         {[]string{own.URL, own.URL, own.URL}, "Bearer secret"},
		"another server":          {[]string{own.URL, other.URL}, ""},
		"within another server":   {[]string{own.URL, other.URL, other.URL}, ""},
		"another server and back": {[]string{own.URL, other.URL, own.URL}, ""},
	} {
		response, err := client.Get(strings.Join(tt.route, "/?"))
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if err != nil || string(got) != tt.want {
			t.Errorf("%s: the last server received %q (error: %v), want %q", name, got, err, tt.want)
		}
	}
}

// TestIsSameServer covers the redirects that change the scheme or the host.
func TestIsSameServer(t *testing.T) {
	for _, tt := range []struct {
		from, to url.URL
		want     bool
	}{
		{url.URL{Scheme: "http", Host: "a:80"}, url.URL{Scheme: "https", Host: "a:443"}, true},
		{url.URL{Scheme: "http", Host: "a"}, url.URL{Scheme: "https", Host: "b"}, false},
		{url.URL{Scheme: "https", Host: "a"}, url.URL{Scheme: "http", Host: "a"}, false},
		{url.URL{Scheme: "https", Host: "a"}, url.URL{Scheme: "https", Host: "b"}, false},
	} {
		if got := isSameServer(&tt.from, &tt.to); got != tt.want {
			t.Errorf("isSameServer(%s, %s) = %v, want %v", &tt.from, &tt.to, got, tt.want)
		}
	}
}

// TestRedirectsAreLimited checks that the client gives up on a server that keeps redirecting.
func TestRedirectsAreLimited(t *testing.T) {
	for _, token := range []string{"", "secret"} {
		var requests atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) < 100 {
				http.Redirect(w, r, "/again", http.StatusTemporaryRedirect)
			}
		}))
		client := New(server.URL, newHTTPClientWithToken(t, token))
		_, err := client.Do(t.Context(), Request{Method: http.MethodGet, Path: "/v1/skus"})
		server.Close()
		if err == nil || !strings.Contains(err.Error(), "more than 10 times") || requests.Load() != 11 {
			t.Errorf("Do returned %v after %d requests, want an error after 10 redirects", err, requests.Load())
		}
	}
}
