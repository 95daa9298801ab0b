package exporter

import (
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
	"stockade/router/client"
)

func TestWebhookWaitsWithStateOfAnotherURL(t *testing.T) {
	const warehouse, newsletter = "http://warehouse/?key=hunter2", "http://newsletter/?key=hunter2"
	r := newReceiver(t)
	webhookFor := func(url, after string) *Webhook {
		h := r.newWebhook()
		h.URL = url
		h.InitialCursor = after
		return h
	}
	expectWait := func(situation string, h *Webhook, want bool) {
		t.Helper()
		_, err := h.Open(t.Context())
		noError(t, h.Close())
		switch _, waits := errors.AsType[waitError](err); {
		case waits != want, !waits && err != nil && !errors.Is(err, errDestinationLocked):
			t.Errorf("%s: Open returned %v, want a wait: %t", situation, err, want)
		case waits && (!strings.HasSuffix(err.Error(), "--after c1") || strings.Contains(err.Error(), "hunter2")):
			t.Errorf("%s: Open returned %v, want the stored cursor, and no URL", situation, err)
		}
	}
	stateFile := r.newWebhook().StateFile
	noError(t, webhookState{cursor: "c1"}.save(stateFile))
	noError(t, os.WriteFile(lockPathOf(stateFile), nil, 0o600))
	expectWait("a lock file without a URL", webhookFor(warehouse, ""), false)
	expectWait("a restart", webhookFor(warehouse, ""), false)
	if runtime.GOOS != "windows" { // A standby cannot read the lock file there.
		active := webhookFor(warehouse, "")
		_, err := active.Open(t.Context())
		noError(t, err)
		expectWait("a standby", webhookFor(warehouse, ""), false)
		expectWait("a standby for another URL", webhookFor(newsletter, ""), true)
		noError(t, active.Close())
	}
	for _, after := range []string{"", client.Oldest, "c0"} {
		expectWait("another URL with --after "+after, webhookFor(newsletter, after), true)
	}
	expectWait("a restart after those attempts", webhookFor(warehouse, ""), false)
	expectWait("a confirmed move", webhookFor(newsletter, "c1"), false)
	expectWait("a restart after the move", webhookFor(newsletter, ""), false)
	if text := testfile.Read(t, lockPathOf(stateFile)); strings.Contains(text, "hunter2") {
		t.Errorf("the lock file has %q, want it to omit the URL", text)
	}
	noError(t, os.Remove(stateFile))
	expectWait("a new state", webhookFor(warehouse, ""), false)
}
