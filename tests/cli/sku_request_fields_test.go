package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
)

// TestOptionalRequestFields checks which optional fields the commands send. The node makes an import use batches.
func TestOptionalRequestFields(t *testing.T) {
	counts := testfile.Write(t, "counts.csv", "sku,on_hand,booked,exported_at\nmug,7,9,2026-11-27T18:00:00.123Z\n")
	tracked := testfile.Write(t, "tracked.csv", "sku,on_hand,tracked\nmug,7,true\n")
	untracked := testfile.Write(t, "untracked.csv", "sku,on_hand,tracked\nmug,0,false\n")
	delivery := testfile.Write(t, "delivery.csv", "sku,qty,Happened at\nmug,20,2026-11-27T18:00:00Z\n")
	cases := []struct {
		commandLine, field string
		isSent             bool
	}{
		{"sku import --existing count " + counts, "exported_at", true},
		{"sku import " + tracked, "tracked", true},
		{"sku import " + untracked, "tracked", true},
		{"sku import --delivery DN-1 " + delivery, `"happened_at":"2026-11-27T18:00:00.999Z"`, true},
		{"sku adjust mug --reason x --delta -1", "allow_negative", false},
		{"sku adjust mug --reason x --delta -1 --allow-negative", "allow_negative", true},
		{"sku adjust mug --reason x --delta 1 --allow-negative", "allow_negative", false},
		{"sku put mug --on-hand 1", "tracked", false},
	}
	for _, c := range cases {
		var sent []byte
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodGet:
				fmt.Fprint(w, `{}`)
			case r.Header.Get("Content-Type") == "application/octet-stream":
				rejectUpload(w, r)
			default:
				sent, _ = io.ReadAll(r.Body)
				fmt.Fprint(w, `{"sku":"mug","outcome":"same"}`)
			}
		}))
		r := runCLI(t, append(strings.Fields(c.commandLine), "--ops-url", node.URL)...)
		node.Close()
		if r.ExitCode != exitOK || strings.Contains(string(sent), c.field) != c.isSent {
			t.Errorf("%s: got exit code %d after sending %s, want success and the field %s: %v",
				c.commandLine, r.ExitCode, sent, c.field, c.isSent)
		}
	}
}
