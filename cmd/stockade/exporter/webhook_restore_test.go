package exporter

import (
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

func TestWebhookAfterRestore(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		stream := newFakeStream(6)
		stream.events[0].Type = api.EventConfirmed
		stream.events[1].Type = api.EventConfirmed
		stream.events[1].Data.FirstID = "r0"
		stream.events[2].Type = api.EventExpired
		stream.events[2].Data.FromBackup = true
		stream.events[5].Type = api.EventExpired
		r := newReceiver(t)
		exportFor(t, time.Minute, stream, r.newWebhook())
		r.expectReceived("confirmed-r0 0-3-0", "confirmed-r0 0-4-0", "0-5-0")
	})
}

// TestStoredConfirmationKeepsItsID checks that an upgrade does not turn the retry of a delivery into a second order.
func TestStoredConfirmationKeepsItsID(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		stream := newFakeStream(1)
		stream.events[0].Type = api.EventConfirmed
		r := newReceiver(t)
		h := r.newWebhook()
		noError(t, webhookState{cursor: stream.end(), events: []storedEvent{{Event: stream.events[0]}}}.save(h.StateFile))
		exportFor(t, time.Minute, stream, h)
		r.expectReceived("0-0-0")
	})
}
