package exporter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"stockade/router/api"
)

// Webhook is a Sink that posts each event to a URL, signed according to the Standard Webhooks specification. Events
// of the same reservation or SKU are delivered in order. Delivery is at least once, and a repeated event has the
// same webhook-id.
//
// Deliveries run in the background. While the queue and the concurrent requests are below their limits, a slow or
// rejected event delays only the later events of the same reservation or SKU.
type Webhook struct {
	URL       string
	StateFile string // StateFile stores the cursor and the events that await a retry.
	// SecretsFile has one signing secret per line: the current one, and older ones that receivers may still use.
	SecretsFile string
	// Types lists the event types to deliver. If it is empty, all events are delivered.
	Types         []api.EventType
	InitialCursor string // The value of --after. If it equals the stored cursor, the state may be that of another URL.
	Log           *slog.Logger

	http          http.Client
	stateLockFile *os.File
	pacer         pacer // It outlives a dispatcher, so that a broken stream does not end a pause.
	// eventsToResend is how many abandoned events a resend has yet to queue. It also outlives a dispatcher.
	eventsToResend int
	// dispatcher is nil on standby. It remains after Close, because its events still count toward the lag.
	dispatcher           atomic.Pointer[dispatcher]
	delivered, abandoned atomic.Int64
}

// Open implements Sink. It starts the deliveries, which run until Close.
func (h *Webhook) Open(ctx context.Context) (after string, err error) {
	h.configureHTTPClient()
	keys, err := h.readSigningKeys()
	if err != nil {
		return "", err
	}
	if err := h.lockState(); err != nil {
		return "", err
	}
	state, err := loadWebhookState(h.StateFile)
	if err != nil {
		return "", err
	}
	if err := h.recordURL(); err != nil {
		return "", err
	}
	if err := h.abandonExcludedTypes(&state); err != nil {
		return "", err
	}
	h.dispatcher.Store(startDispatcher(ctx, h, newDeliveryQueue(&h.pacer, state, time.Now()), keys))
	return state.cursor, nil
}

func (h *Webhook) isExcluded(e api.Event) bool {
	return len(h.Types) > 0 && !slices.Contains(h.Types, e.Type)
}

// abandonExcludedTypes frees the queue of the events that Types no longer lists. The exporter cannot distinguish a
// very long run of rejected events from an outage, so an operator needs this way to get past them.
func (h *Webhook) abandonExcludedTypes(state *webhookState) error {
	var excluded []api.Event
	for _, e := range state.events {
		if h.isExcluded(e.Event) {
			excluded = append(excluded, e.Event)
		}
	}
	if len(excluded) == 0 {
		return nil
	}
	// If the state file is not writable, each retry of Open would add the same events again.
	if err := state.save(h.StateFile); err != nil {
		return err
	}
	file := abandonedFileOf(h.StateFile)
	if err := file.add(excluded); err != nil {
		return err
	}
	h.abandoned.Add(int64(len(excluded)))
	h.Log.Error("giving up on webhook delivery of queued events that --types excludes", "events", len(excluded), "kept_in", file.path)
	state.events = slices.DeleteFunc(state.events, func(e storedEvent) bool { return h.isExcluded(e.Event) })
	return state.save(h.StateFile)
}

func (h *Webhook) lockState() (err error) {
	if info, err := os.Stat(h.StateFile); err == nil {
		if !info.Mode().IsRegular() { // Saving the state would replace a device such as /dev/null.
			return fmt.Errorf("state file %s is not a regular file", h.StateFile)
		}
		if err := h.checkStateIsOwn(); err != nil {
			return err
		}
	}
	h.stateLockFile, err = acquireLockFile(h.StateFile)
	if errors.Is(err, errDestinationLocked) {
		h.dispatcher.Store(nil)
		h.eventsToResend = 0 // The other process can change the abandoned events.
		return &lockedError{version: versionOfFiles(h.StateFile)}
	}
	return err
}

// Write implements Sink. It returns when the queue has taken all events, so it blocks while the queue is full.
func (h *Webhook) Write(ctx context.Context, events []api.Event, after string) (Result, error) {
	events = slices.Clone(events)
	erased := applyErasures(events) // An erasure applies even if the receiver does not get its event.
	events = slices.DeleteFunc(events, h.isExcluded)
	events = slices.DeleteFunc(events, mayEndPaidOrder)
	assignConfirmationIDs(events)
	return Result{}, h.dispatcher.Load().add(ctx, events, after, erased)
}

// Close implements Sink. It cancels the requests in flight, and saves their events with the cursor.
func (h *Webhook) Close() (err error) {
	if h.stateLockFile == nil {
		return nil
	}
	if d := h.dispatcher.Load(); d != nil {
		err = d.close()
	}
	err = errors.Join(err, h.stateLockFile.Close())
	h.stateLockFile = nil
	return err
}

// running implements backgroundSink.
func (h *Webhook) running() context.Context { return h.dispatcher.Load().ctx }

// status implements backgroundSink.
func (h *Webhook) status() deliveryStatus {
	status := deliveryStatus{
		delivered:          h.delivered.Load(),
		abandoned:          h.abandoned.Load(),
		abandonedFileBytes: abandonedFileOf(h.StateFile).size(),
	}
	if d := h.dispatcher.Load(); d != nil {
		status.oldestQueued = d.oldestTimestamp()
	}
	return status
}
