package admin

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"stockade/cmd/stockade/settings"
	"stockade/internal/testutil/testfile"
)

func TestServiceReloadsToken(t *testing.T) {
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("Authorization"))
	}))
	defer echo.Close()
	path := testfile.Write(t, "token", "")
	client, err := NewServiceHTTPClient(settings.Values{"certs": {}, "token": {Text: "@" + path}})
	if err != nil {
		t.Fatal(err)
	}
	write := func(text string) func() error {
		return func() error { return os.WriteFile(path, []byte(text), 0o600) }
	}
	for _, step := range []struct {
		name   string
		change func() error
		want   string
	}{
		{"no token yet", write(""), ""},
		{"the first token", write("first\n"), "Bearer first"},
		{"an empty file", write(""), "Bearer first"},
		{"two lines", write("first\nsecond\n"), "Bearer first"},
		{"a missing file", func() error { return os.Remove(path) }, "Bearer first"},
		{"another token", write("second\n"), "Bearer second"},
	} {
		if err := step.change(); err != nil {
			t.Fatal(err)
		}
		response, err := client.Get(echo.URL)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if err != nil || string(got) != step.want {
			t.Errorf("%s: the server received %q (error: %v), want %q", step.name, got, err, step.want)
		}
	}
}

func TestServiceNeedsValidTokenAtStartup(t *testing.T) {
	for _, path := range []string{testfile.Write(t, "token", "first\nsecond\n"), t.TempDir() + "/absent"} {
		if _, err := NewServiceHTTPClient(settings.Values{"certs": {}, "token": {Text: "@" + path}}); err == nil {
			t.Errorf("NewServiceHTTPClient accepted the token file %s, want an error", path)
		}
	}
}
