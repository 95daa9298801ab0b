package dev

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/settings"
)

// TestAdaptToContainer checks that the ports listen on all interfaces only with --insecure, and only if the user
// has set neither address.
func TestAdaptToContainer(t *testing.T) {
	for _, tc := range []struct{ flags, http, ops, advice string }{
		{"--insecure", ":8400", ":8401", ""},
		{"--demo", "127.0.0.1:8400", "127.0.0.1:8401", containerPortAdvice},
		{"--insecure --http 192.0.2.7:8400", "192.0.2.7:8400", "127.0.0.1:8401", ""},
		{"--insecure --ops 127.0.0.1:9001", "127.0.0.1:8400", "127.0.0.1:9001", ""},
	} {
		cmd := new(cobra.Command)
		settings.AddFlags(cmd, settings.ForDev)
		if err := cmd.ParseFlags(strings.Fields(tc.flags)); err != nil {
			t.Fatal(err)
		}
		s, err := settings.Load(cmd.Flags(), settings.ForDev)
		if err != nil {
			t.Fatal(err)
		}
		if s, advice := adaptToContainer(s); s.Text("http") != tc.http || s.Text("ops") != tc.ops || advice != tc.advice {
			t.Errorf("%s: got %s, %s and advice %q, want %s, %s and %q",
				tc.flags, s.Text("http"), s.Text("ops"), advice, tc.http, tc.ops, tc.advice)
		}
	}
}

func TestDialableAddr(t *testing.T) {
	for listens, want := range map[string]string{
		"[::]:8401": "127.0.0.1:8401", "0.0.0.0:8401": "127.0.0.1:8401", "[::1]:8401": "[::1]:8401", "192.0.2.7:8401": "192.0.2.7:8401",
	} {
		if got := dialableAddr(listens); got != want {
			t.Errorf("%s is reached at %s, want %s", listens, got, want)
		}
	}
}
