package cli

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
)

// TestFullEventsByDestination checks that a webhook receives full events only on request.
func TestFullEventsByDestination(t *testing.T) {
	receiver := httptest.NewServer(http.NotFoundHandler())
	defer receiver.Close()
	dir := t.TempDir()
	secrets := testfile.Write(t, "secrets", "whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n")
	webhook := []string{"--to", receiver.URL, "--secrets", secrets, "--state", filepath.Join(dir, "state")}
	for _, c := range []struct {
		flags    []string
		wantFull bool
	}{
		{nil, true},
		{[]string{"--to", filepath.Join(dir, "events.jsonl")}, true},
		{webhook, false},
		{slices.Concat(webhook, []string{"--full-events"}), true},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), clitest.Timeout)
		var requestedFull []bool
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/events" {
				requestedFull = append(requestedFull, r.URL.Query().Has("full"))
				cancel()
			}
			http.NotFound(w, r)
		}))
		run(ctx, slices.Concat([]string{"events", "--target", node.URL}, c.flags), io.Discard, io.Discard)
		cancel()
		node.Close()
		if !slices.Equal(requestedFull, []bool{c.wantFull}) {
			t.Errorf("with the flags %q, the requests asked for full events: %v, want %t", c.flags, requestedFull, c.wantFull)
		}
	}
}

func TestInvalidEventTypes(t *testing.T) {
	webhook := []string{"events", "--to", "http://127.0.0.1:1/", "--secrets", "secrets", "--state", "state", "--types"}
	for want, args := range map[string][]string{
		`"reservation.confirmd" is not an event type: choose from reservation.confirmed`: slices.Concat(webhook, []string{"sku.low,reservation.confirmd"}),
		"choose from buyer.erased, reservation.canceled":                                 slices.Concat(webhook, []string{"orders"}),
		"--types is empty":           slices.Concat(webhook, []string{""}),
		"--types requires a webhook": {"events", "--types", "sku.low"},
	} {
		var stderr strings.Builder
		run(t.Context(), args, io.Discard, &stderr)
		if !strings.Contains(stderr.String(), want) {
			t.Errorf("the command %q printed %q, want %q", args, stderr.String(), want)
		}
	}
}

// TestMistypedDestination checks that a mistyped URL does not become a file name, which errors would log.
func TestMistypedDestination(t *testing.T) {
	for _, to := range []string{
		"postgress://shop:hunter2@db/shop", "postgres:/shop:hunter2@db/shop", "postgres//shop:hunter2@db/shop",
		"host=db password=hunter2", "htps://shop.example.com/stock?key=hunter2",
	} {
		var stderr strings.Builder
		run(t.Context(), []string{"events", "--to", to, "--target", "not an address"}, io.Discard, &stderr)
		if got := stderr.String(); !strings.Contains(got, "--to is not a supported URL") || strings.Contains(got, "hunter2") {
			t.Errorf("--to %q printed %q, want an error about the URL without the password", to, got)
		}
	}
	for _, name := range []string{"events.jsonl", "out/12:00.jsonl", "./a:b@c", "/var/a:b@c", "C:/events.jsonl"} {
		// The command checks --state next, so this error shows that it took the name for a file.
		got := runCLI(t, "events", "--to", name, "--state", "unused")
		if got.ExitCode != exitUsage || !strings.Contains(got.Stderr, "not allowed for other destinations") {
			t.Errorf("--to %q returned %+v, want the error about --state", name, got)
		}
	}
}

// TestPrintedConfigIsNoDestination checks that the text which hides a secret is not taken for a file name or a token.
func TestPrintedConfigIsNoDestination(t *testing.T) {
	t.Chdir(t.TempDir())
	node := httptest.NewServer(http.NotFoundHandler())
	defer node.Close()
	for name, secret := range map[string]string{"to": node.URL + "/?key=hunter2", "token": "hunter2"} {
		printed := runCLI(t, "config", "print", "--target", node.URL, "--"+name, secret).Stdout
		result := runCLI(t, "events", "--config", testfile.Write(t, "events.yaml", printed))
		result.ExpectCodeAndStderr(t, exitUsage, "the setting "+name+` is "(not shown)"`)
	}
}
