package exporter

import (
	"errors"
	"log/slog"
	"os"
	"runtime"
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/client"
)

// logOfTwoOpens opens and closes a webhook twice, as the retries of an exporter do. The webhook may be on standby.
func logOfTwoOpens(t *testing.T, h *Webhook) string {
	t.Helper()
	log := new(clitest.SyncBuffer)
	h.Log = slog.New(slog.NewTextHandler(log, nil))
	for range 2 {
		if _, err := h.Open(t.Context()); !errors.Is(err, errDestinationLocked) {
			noError(t, err)
		}
		noError(t, h.Close())
	}
	return log.String()
}

func TestWebhookWarnsOfStartAtPresent(t *testing.T) {
	for _, c := range []struct {
		stored, initial string
		wantWarnings    int
	}{
		{"", "", 1},
		{"", client.Present, 1},
		{"", client.Oldest, 0},
		{"", "c1", 0},
		{"c1", "", 0},
	} {
		h := newReceiver(t).newWebhook()
		h.InitialCursor = c.initial
		if c.stored != "" {
			noError(t, webhookState{cursor: c.stored}.save(h.StateFile))
		}
		if log := logOfTwoOpens(t, h); strings.Count(log, "level=WARN") != c.wantWarnings {
			t.Errorf("with the position %q and --after %q, the log is %q, want %d warnings", c.stored, c.initial, log, c.wantWarnings)
		}
	}
}

func TestWebhookWarnsOfStateOfAnotherURL(t *testing.T) {
	const warehouse, newsletter = "http://warehouse/?key=hunter2", "http://newsletter/?key=hunter2"
	r := newReceiver(t)
	webhookFor := func(url string) *Webhook {
		h := r.newWebhook()
		h.URL = url
		return h
	}
	stateFile := r.newWebhook().StateFile
	expectWarnings := func(situation, url string, want int) {
		t.Helper()
		log := logOfTwoOpens(t, webhookFor(url))
		if strings.Count(log, "another URL") != want {
			t.Errorf("%s: the log is %q, want %d warnings of another URL", situation, log, want)
		}
		if strings.Contains(log, "hunter2") {
			t.Errorf("%s: the log is %q, want it to omit the URL", situation, log)
		}
	}
	noError(t, webhookState{cursor: "c1"}.save(stateFile))
	noError(t, os.WriteFile(lockPathOf(stateFile), nil, 0o600))
	expectWarnings("a lock file without a URL", warehouse, 0)
	expectWarnings("a restart", warehouse, 0)
	if runtime.GOOS != "windows" { // A standby cannot read the lock file there.
		active := webhookFor(warehouse)
		_, err := active.Open(t.Context())
		noError(t, err)
		expectWarnings("a standby", warehouse, 0)
		expectWarnings("a standby for another URL", newsletter, 1)
		noError(t, active.Close())
	}
	expectWarnings("a takeover for another URL", newsletter, 1)
	expectWarnings("a restart after that change", newsletter, 0)
	if text := testfile.Read(t, lockPathOf(stateFile)); strings.Contains(text, "hunter2") {
		t.Errorf("the lock file has %q, want it to omit the URL", text)
	}
	noError(t, os.Remove(stateFile))
	expectWarnings("a new state", warehouse, 0)
}
