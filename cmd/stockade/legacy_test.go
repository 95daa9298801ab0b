package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
)

// TestRequestFieldsByFormat checks that commands do not add fields that a cluster of format 5 would reject.
func TestRequestFieldsByFormat(t *testing.T) {
	counts := testfile.Write(t, "counts.csv", "sku,on_hand,booked,exported_at\nmug,7,9,2026-11-27T18:00:00.123Z\n")
	tracked := testfile.Write(t, "tracked.csv", "sku,on_hand,tracked\nmug,7,true\n")
	untracked := testfile.Write(t, "untracked.csv", "sku,on_hand,tracked\nmug,0,false\n")
	cases := []struct {
		commandLine, field   string
		inFormat5, inFormat6 bool
	}{
		{"sku import --existing count " + counts, "exported_at", false, true},
		{"sku import " + tracked, "tracked", false, true},
		{"sku import " + untracked, "tracked", true, true},
		{"sku adjust mug --reason x --delta -1", "allow_negative", false, false},
		{"sku adjust mug --reason x --delta -1 --allow-negative", "allow_negative", true, true},
		{"sku adjust mug --reason x --delta 1 --allow-negative", "allow_negative", false, false},
		{"sku put mug --on-hand 1", "tracked", false, false},
	}
	for _, c := range cases {
		for clusterFormat, wantField := range map[int]bool{5: c.inFormat5, 6: c.inFormat6} {
			var sent []byte
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodGet {
					fmt.Fprintf(w, `{"format":%d}`, clusterFormat)
					return
				}
				sent, _ = io.ReadAll(r.Body)
				fmt.Fprint(w, `{"sku":"mug","outcome":"same"}`)
			}))
			r := runCLI(t, append(strings.Fields(c.commandLine), "--ops-url", node.URL)...)
			node.Close()
			if r.ExitCode != exitOK || strings.Contains(string(sent), c.field) != wantField {
				t.Errorf("%s in format %d: got exit code %d after sending %s, want success and the field %s: %v",
					c.commandLine, clusterFormat, r.ExitCode, sent, c.field, wantField)
			}
		}
	}
}
