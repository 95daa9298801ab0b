package browser

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"slices"
	"testing"
)

// cachedExtensions lists the extensions of the console's files, which do not change while a cluster runs.
var cachedExtensions = []string{".js", ".css", ".woff2"}

// startAssetCache starts a proxy for an admin port, and returns its URL. The proxy lets the browser keep the console's
// files, and leaves all other responses as they are. The tests load the console hundreds of times, and fetching its
// hundred files again would more than double the CPU time of each load.
func startAssetCache(t *testing.T, adminURL string) string {
	t.Helper()
	target, err := url.Parse(adminURL)
	if err != nil {
		t.Fatal(err)
	}
	forward := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Host = r.In.Host // The port compares it with the page's origin.

			r.Out.URL.RawQuery = r.In.URL.RawQuery // By default, the proxy drops badly encoded parameters.
		},
		// Connections are not reused, because the port could close an idle one just when a request arrives. Compression
		// is off, so that the port sees only the browser's Accept-Encoding.
		Transport:      &http.Transport{DisableKeepAlives: true, DisableCompression: true},
		ModifyResponse: allowCachingOfAssets,
		ErrorHandler: func(_ http.ResponseWriter, r *http.Request, err error) {
			if r.Context().Err() == nil {
				t.Logf("the proxy cannot forward %s %s: %v", r.Method, r.URL.Path, err)
			}
			panic(http.ErrAbortHandler) // The browser sees a broken connection, as it would without the proxy.
		},
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// A bulk change can start its response while the proxy is still reading the end of the request.
		if err := http.NewResponseController(w).EnableFullDuplex(); err != nil {
			t.Error(err)
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		proxy.CloseClientConnections() // Close would wait for a live stream.
		proxy.Close()
	})
	return proxy.URL
}

func allowCachingOfAssets(resp *http.Response) error {
	if resp.StatusCode == http.StatusOK && slices.Contains(cachedExtensions, path.Ext(resp.Request.URL.Path)) {
		resp.Header.Set("Cache-Control", "max-age=3600")
	}
	return nil
}
