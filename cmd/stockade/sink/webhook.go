package sink

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"stockade/router/api"
)

const (
	// webhookTimeout is how long a receiver may take to respond.
	webhookTimeout = 20 * time.Second
	// maxConcurrentDeliveries limits the requests in flight. Each has a different ordering key.
	maxConcurrentDeliveries = 32
	// minRetryDelay and maxRetryDelay bound the delay before a rejected event is retried. Within these bounds, the
	// delay equals the time for which the event has been failing.
	minRetryDelay = time.Second
	maxRetryDelay = 10 * time.Minute
	// abandonEventsAfter is how long a queue may keep failing, while the receiver accepts other events, before its
	// rejected events are abandoned.
	abandonEventsAfter = 3 * 24 * time.Hour
	// maxEventsAwaitingRetry limits the events that await a retry. Most take about a kilobyte. The event of a large
	// cart counts once for each retryWeightBytes, which limits the size of the state file.
	maxEventsAwaitingRetry = 1000
	retryWeightBytes       = 8 << 10
	// maxRetryAfter limits the delay that a receiver can request with the Retry-After header.
	maxRetryAfter = time.Hour
	// webhookSecretPrefix is the prefix that Standard Webhooks defines for a signing secret.
	webhookSecretPrefix = "whsec_"
	// maxSecretsFileBytes limits the part of the secrets file that is used.
	maxSecretsFileBytes = 4096
)

// Webhook is a Sink that posts each event to a URL, signed according to the Standard Webhooks specification. Events
// of the same reservation or SKU are delivered in order. Delivery is at least once, and a repeated event has the
// same webhook-id.
//
// A rejected event is retried later, and blocks the later events of the same reservation or SKU. Other events
// continue to be delivered.
type Webhook struct {
	URL       string
	StateFile string // StateFile stores the cursor and the events that await a retry.
	// SecretsFile has one signing secret per line: the current one, and older ones that receivers may still use.
	SecretsFile string
	// Types lists the event types to deliver. If it is empty, all events are delivered.
	Types []api.EventType
	Log   *slog.Logger

	http          http.Client
	stateLockFile *os.File
	backoff       backoff
	queues        map[string]*deliveryQueue // The undelivered events, by ordering key.
	// deliveredInThisWrite counts the accepted events, and awaitingRetry sums the weights of the queues that wait for
	// a retry. Each Write counts both from zero.
	deliveredInThisWrite, awaitingRetry atomic.Int64
}

// deliveryQueue holds the undelivered events of one reservation, SKU or buyer, in order. At most one goroutine
// delivers them.
type deliveryQueue struct {
	events       []api.Event
	failingSince time.Time // The first failure since the last success, or zero.
	retryAt      time.Time // The earliest time of the next attempt.
	abandoned    []api.Event
}

// weight returns how much the queue counts toward maxEventsAwaitingRetry.
func (q *deliveryQueue) weight() (sum int64) {
	for i := range q.events {
		sum += 1 + estimateBytes(&q.events[i])/retryWeightBytes
	}
	return sum
}

// Open implements Sink.
func (h *Webhook) Open(context.Context) (after string, err error) {
	if h.http.Transport == nil {
		t := http.DefaultTransport.(*http.Transport).Clone()
		t.MaxIdleConnsPerHost = maxConcurrentDeliveries
		h.http.Transport = t
	}
	h.http.Timeout = webhookTimeout
	// Following a redirect would turn the POST into a GET without the event. That request might return 200, and the
	// event would be lost.
	h.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	if _, err := h.readSigningKeys(); err != nil {
		return "", err
	}
	// Saving the state would replace a device such as /dev/null.
	if info, err := os.Stat(h.StateFile); err == nil && !info.Mode().IsRegular() {
		return "", fmt.Errorf("state file %s is not a regular file", h.StateFile)
	}
	if h.stateLockFile == nil {
		h.stateLockFile, err = os.OpenFile(h.StateFile+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	}
	if err == nil {
		err = lockFile(h.stateLockFile)
	}
	if err != nil {
		return "", err
	}
	return h.loadState()
}

// readSigningKeys reads the secrets file. It is called for each request, so that secrets can be rotated without a
// restart.
func (h *Webhook) readSigningKeys() (keys [][]byte, err error) {
	text, err := os.ReadFile(h.SecretsFile)
	if err != nil {
		return nil, err
	}
	for _, secret := range strings.Fields(string(text[:min(len(text), maxSecretsFileBytes)])) {
		key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, webhookSecretPrefix))
		if err != nil || len(key) < 24 {
			return nil, fmt.Errorf("%s: invalid webhook secret: expected %q followed by at least 24 base64-encoded bytes", h.SecretsFile, webhookSecretPrefix)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s contains no webhook secret", h.SecretsFile)
	}
	return keys, nil
}

// Write implements Sink. It returns when each event has been delivered, scheduled for a retry, or abandoned.
func (h *Webhook) Write(ctx context.Context, events []api.Event, after string) (result Result, err error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var posting sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentDeliveries)
	for _, queue := range h.enqueueAndListDueQueues(events) {
		slots <- struct{}{}
		posting.Go(func() {
			defer func() { <-slots }()
			if err := h.deliverQueue(ctx, queue); err != nil {
				stop(err)
			}
		})
	}
	posting.Wait()
	if err := context.Cause(ctx); err != nil {
		return result, err
	}
	var abandoned []api.Event
	for key, queue := range h.queues {
		abandoned = append(abandoned, queue.abandoned...)
		queue.abandoned = nil
		if len(queue.events) == 0 {
			delete(h.queues, key)
			continue
		}
		result.RetryAt = earliest(result.RetryAt, queue.retryAt)
		result.OldestWaiting = earliest(result.OldestWaiting, queue.events[0].Timestamp.Time())
	}
	if err := h.saveAbandoned(abandoned); err != nil {
		return result, err
	}
	result.Delivered = int(h.deliveredInThisWrite.Load())
	result.Abandoned = len(abandoned)
	return result, h.saveState(after)
}

// enqueueAndListDueQueues adds events to their queues, and returns the queues that can be delivered now. It resets the
// counters for this Write.
func (h *Webhook) enqueueAndListDueQueues(events []api.Event) (due []*deliveryQueue) {
	h.deliveredInThisWrite.Store(0)
	h.awaitingRetry.Store(0)
	now := time.Now()
	for _, queue := range h.queues {
		if now.Before(queue.retryAt) {
			h.awaitingRetry.Add(queue.weight())
		} else {
			due = append(due, queue)
		}
	}
	for i := range events {
		e := &events[i]
		if e.Type == api.EventBuyerErased { // The erasure applies even if the receiver does not get its event.
			h.eraseBuyer(e.Data.BuyerID)
		}
		if len(h.Types) > 0 && !slices.Contains(h.Types, e.Type) {
			continue
		}
		if queue := h.enqueue(e); len(queue.events) == 1 {
			due = append(due, queue)
		}
	}
	return due
}

// enqueue appends an event to the queue for its ordering key, and returns that queue.
func (h *Webhook) enqueue(e *api.Event) *deliveryQueue {
	key := orderingKey(e)
	queue := h.queues[key]
	if queue == nil {
		queue = new(deliveryQueue)
		h.queues[key] = queue
	}
	queue.events = append(queue.events, *e)
	return queue
}

// eraseBuyer removes a buyer ID from all queued events, because they may be delivered after the event that
// announces the erasure.
func (h *Webhook) eraseBuyer(buyer string) {
	for _, queue := range h.queues {
		for i := range queue.events {
			if r := queue.events[i].Data.Reservation; r != nil && r.BuyerID == buyer {
				r.BuyerID = ""
			}
		}
	}
}

// orderingKey returns the key within which events must be delivered in order: the event's SKU, reservation ID or
// buyer ID.
func orderingKey(e *api.Event) string {
	switch d := &e.Data; {
	case d.SKU != nil:
		return "sku " + d.SKU.SKU
	case d.Reservation != nil:
		return d.Reservation.ID
	case d.Receipt != nil:
		return d.Receipt.ID
	}
	return e.Data.BuyerID
}

// deliverQueue delivers the events of a queue in order, until the queue is empty or has to wait for a retry. It
// returns an error only if the whole Write must fail.
func (h *Webhook) deliverQueue(ctx context.Context, queue *deliveryQueue) error {
	for len(queue.events) > 0 {
		e := &queue.events[0]
		if err := h.backoff.wait(ctx); err != nil {
			return err
		}
		sent := time.Now()
		err := h.send(ctx, e)
		if err == nil {
			h.backoff.recordSuccess(sent)
			h.deliveredInThisWrite.Add(1)
			queue.events = queue.events[1:]
			queue.failingSince = time.Time{}
			continue
		}
		var failure *deliveryError
		if !errors.As(err, &failure) || failure.status == http.StatusGone || ctx.Err() != nil {
			return err
		}
		h.backoff.recordFailure(sent, failure.isOverloaded(), failure.retryAfter)
		now := time.Now()
		if queue.failingSince.IsZero() {
			queue.failingSince = now
		}
		age := now.Sub(queue.failingSince)
		isQueueStuck := age > maxRetryDelay && queue.weight() >= maxEventsAwaitingRetry
		full := h.awaitingRetry.Load() >= maxEventsAwaitingRetry || isQueueStuck
		switch {
		case !h.backoff.receiverSeemsDown() && (age > abandonEventsAfter || (full && !failure.isOverloaded())):
			queue.abandoned = append(queue.abandoned, *e)
			queue.events = queue.events[1:]
			h.Log.Error("giving up on webhook delivery", "event", e.ID, "error", err, "kept_in", h.abandonedEventsPath())
		case full, failure.status == http.StatusTooManyRequests:
			// Retrying within this Write keeps new events from being read.
			h.Log.Warn("webhook is not accepting events; pausing all deliveries", "event", e.ID, "error", err)
		default:
			pause := jitter(min(max(age, minRetryDelay), maxRetryDelay))
			if failure.isOverloaded() && h.backoff.receiverSeemsDown() { // During an outage, the backoff spaces all requests.
				pause = jitter(minRetryDelay)
			}
			queue.retryAt = now.Add(pause)
			h.awaitingRetry.Add(queue.weight())
			h.Log.Warn("webhook delivery failed; retrying", "event", e.ID, "error", err, "retry_in", pause.Round(time.Millisecond).String())
			return nil
		}
	}
	return nil
}

// deliveryError describes a request that the receiver rejected or did not respond to.
type deliveryError struct {
	status     int           // The HTTP status, or 0 if there was no response.
	retryAfter time.Duration // The delay from the Retry-After header, or 0.
	error
}

// Unwrap returns the underlying error.
func (e *deliveryError) Unwrap() error { return e.error }

// isOverloaded reports whether the receiver, or a proxy in front of it, is overloaded or unreachable.
func (e *deliveryError) isOverloaded() bool {
	switch e.status {
	case 0, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return e.retryAfter > 0
}

// send posts an event once. It returns a *deliveryError if the request fails or is rejected, and another error for
// a local failure.
func (h *Webhook) send(ctx context.Context, e *api.Event) error {
	message := *e
	message.Cursor = ""
	body, err := json.Marshal(&message)
	if err != nil {
		return err
	}
	keys, err := h.readSigningKeys()
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, h.URL, bytes.NewReader(body))
	if err != nil {
		return err
	}
	now := strconv.FormatInt(time.Now().Unix(), 10)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Webhook-Id", e.ID)
	req.Header.Set("Webhook-Timestamp", now)
	req.Header.Set("Webhook-Signature", signatureHeaderValue(keys, e.ID, now, body))
	res, err := h.http.Do(req)
	if err != nil {
		return &deliveryError{error: err}
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(res.Body, 64<<10)) // Draining the body lets the connection be reused.
	_ = res.Body.Close()
	to := res.Header.Get("Location")
	switch {
	case res.StatusCode/100 == 2:
		return nil
	case res.StatusCode == http.StatusGone:
		err = fmt.Errorf("webhook returned %s: %w", res.Status, errDestinationGone)
	case res.StatusCode/100 == 3 && to != "":
		err = fmt.Errorf("webhook returned %s: redirects are not followed, so set --to to %s", res.Status, to)
	default:
		err = fmt.Errorf("webhook returned %s", res.Status)
	}
	return &deliveryError{res.StatusCode, parseRetryAfter(res.Header.Get("Retry-After")), err}
}

// parseRetryAfter converts a Retry-After header, in seconds or as a date, to a delay of at most maxRetryAfter.
func parseRetryAfter(text string) time.Duration {
	pause := time.Duration(0)
	if seconds, err := strconv.ParseUint(text, 10, 31); err == nil {
		pause = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(text); err == nil {
		pause = time.Until(at)
	}
	return min(max(pause, 0), maxRetryAfter)
}

// signatureHeaderValue returns the value of the Webhook-Signature header. The value has one signature for each key, so
// that a receiver with an older secret can still verify it.
func signatureHeaderValue(keys [][]byte, id, timestamp string, body []byte) string {
	var all []string
	for _, key := range keys {
		mac := hmac.New(sha256.New, key)
		fmt.Fprintf(mac, "%s.%s.%s", id, timestamp, body)
		all = append(all, "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	}
	return strings.Join(all, " ")
}

// Close implements Sink.
func (h *Webhook) Close() error {
	if h.stateLockFile == nil {
		return nil
	}
	err := h.stateLockFile.Close()
	h.stateLockFile = nil
	h.queues = nil
	return err
}
