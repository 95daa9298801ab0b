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
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"stockade/router/api"
)

const (
	// webhookTimeout is how long a receiver may take to answer.
	webhookTimeout = 20 * time.Second
	// maxConcurrentDeliveries is how many events are under way at once, of different reservations.
	maxConcurrentDeliveries = 32
	// minRetryDelay and maxRetryDelay are between attempts of an event that is refused: as long as it has been
	// refused already.
	minRetryDelay = time.Second
	maxRetryDelay = 10 * time.Minute
	// giveUpAfter is how long events of a subject are retried while others are received.
	giveUpAfter = 3 * 24 * time.Hour
	// maxEventsAwaitingRetry is how many events may wait for a retry, about a kilobyte each.
	maxEventsAwaitingRetry = 1000
	// maxRetryAfter is the longest pause that a receiver can ask for.
	maxRetryAfter = time.Hour
	// secretPrefix begins a secret.
	secretPrefix = "whsec_"
	// maxSecretsFileBytes bounds the file of secrets.
	maxSecretsFileBytes = 4096
)

// Webhook posts each event, signed as Standard Webhooks says. Events of one reservation, or of one SKU,
// come in their order. A receiver may get an event again, with the same webhook-id.
//
// An event that is refused waits for a retry, with those behind it of the same reservation or SKU. The
// others go on.
type Webhook struct {
	URL     string
	State   string // the file that keeps how far it is, and what waits
	Secrets string // a file with a secret a line: the newest, and those that receivers may still know
	Log     *slog.Logger

	http       http.Client
	lockedFile *os.File
	backoff    backoff
	queues     map[string]*subjectQueue // what is not received yet, by subject
	// delivered counts the events that were received, and waiting those of lanes that wait for a retry. Write
	// begins both anew.
	delivered, awaitingRetry atomic.Int64
}

// subjectQueue has the events of one subject in their order. One goroutine posts them.
type subjectQueue struct {
	events       []api.Event
	failingSince time.Time // since when none was received, but refused; zero: the last one was received
	retryAt      time.Time // not before
	abandoned    []api.Event
}

// Open implements Sink.
func (h *Webhook) Open(context.Context) (after string, err error) {
	if h.http.Transport == nil {
		t := http.DefaultTransport.(*http.Transport).Clone()
		t.MaxIdleConnsPerHost = maxConcurrentDeliveries
		h.http.Transport = t
	}
	h.http.Timeout = webhookTimeout
	// To follow a redirect would turn the POST into a GET without the event, which may well be answered 200.
	h.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	if _, err := h.readSigningKeys(); err != nil {
		return "", err
	}
	if info, err := os.Stat(h.State); err == nil && !info.Mode().IsRegular() { // such as /dev/null, whose place it would take
		return "", fmt.Errorf("state file %s is not a regular file", h.State)
	}
	if h.lockedFile == nil {
		h.lockedFile, err = os.OpenFile(h.State+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	}
	if err == nil {
		err = lockFile(h.lockedFile)
	}
	if err != nil {
		return "", err
	}
	return h.loadState()
}

// readSigningKeys reads the file of secrets, which may change at any time.
func (h *Webhook) readSigningKeys() (keys [][]byte, err error) {
	text, err := os.ReadFile(h.Secrets)
	if err != nil {
		return nil, err
	}
	for _, secret := range strings.Fields(string(text[:min(len(text), maxSecretsFileBytes)])) {
		key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, secretPrefix))
		if err != nil || len(key) < 24 {
			return nil, fmt.Errorf("%s: invalid webhook secret: expected %q followed by at least 24 base64-encoded bytes", h.Secrets, secretPrefix)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s contains no webhook secret", h.Secrets)
	}
	return keys, nil
}

// Write implements Sink. It returns when all events have been received, but for those that are refused.
func (h *Webhook) Write(ctx context.Context, events []api.Event, after string) (result Result, err error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var posting sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentDeliveries)
	for _, queue := range h.enqueueAndListDue(events) {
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
		abandoned, queue.abandoned = append(abandoned, queue.abandoned...), nil
		if len(queue.events) == 0 {
			delete(h.queues, key)
		} else if result.Retry.IsZero() || queue.retryAt.Before(result.Retry) {
			result.Retry = queue.retryAt
		}
	}
	if err := h.saveAbandoned(abandoned); err != nil {
		return result, err
	}
	result.Taken, result.GivenUp = int(h.delivered.Load()), len(abandoned)
	return result, h.saveState(after)
}

// enqueueAndListDue adds events to their lanes, and returns the lanes that can be posted now.
func (h *Webhook) enqueueAndListDue(events []api.Event) (due []*subjectQueue) {
	h.delivered.Store(0)
	h.awaitingRetry.Store(0)
	now := time.Now()
	for _, queue := range h.queues {
		if now.Before(queue.retryAt) {
			h.awaitingRetry.Add(int64(len(queue.events)))
		} else {
			due = append(due, queue)
		}
	}
	for i := range events {
		if queue := h.enqueue(&events[i]); len(queue.events) == 1 {
			due = append(due, queue)
		}
	}
	return due
}

// enqueue adds an event to its lane.
func (h *Webhook) enqueue(e *api.Event) *subjectQueue {
	if e.Type == api.EventBuyerErased {
		h.eraseBuyer(e.Data.BuyerID)
	}
	key := orderingKey(e)
	queue := h.queues[key]
	if queue == nil {
		queue = new(subjectQueue)
		h.queues[key] = queue
	}
	queue.events = append(queue.events, *e)
	return queue
}

// eraseBuyer takes a buyer out of what waits: it may be posted after the event that says that he is erased.
func (h *Webhook) eraseBuyer(buyer string) {
	for _, queue := range h.queues {
		for i := range queue.events {
			if r := queue.events[i].Data.Reservation; r != nil && r.BuyerID == buyer {
				r.BuyerID = ""
			}
		}
	}
}

// orderingKey is what events must be in order of.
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

// deliverQueue posts the events of a lane, until one is refused.
func (h *Webhook) deliverQueue(ctx context.Context, queue *subjectQueue) error {
	for len(queue.events) > 0 {
		e := &queue.events[0]
		if err := h.backoff.wait(ctx); err != nil {
			return err
		}
		sent := time.Now()
		err := h.send(ctx, e)
		if err == nil {
			h.backoff.recordSuccess(sent)
			h.delivered.Add(1)
			queue.events, queue.failingSince = queue.events[1:], time.Time{}
			continue
		}
		failure := (*deliveryError)(nil)
		if !errors.As(err, &failure) || failure.status == http.StatusGone || ctx.Err() != nil {
			return err
		}
		h.backoff.recordFailure(sent, failure.isOverloaded(), failure.retryAfter)
		now := time.Now()
		if queue.failingSince.IsZero() {
			queue.failingSince = now
		}
		age := now.Sub(queue.failingSince)
		full := h.awaitingRetry.Load() >= maxEventsAwaitingRetry || len(queue.events) >= maxEventsAwaitingRetry && age > maxRetryDelay
		switch {
		case !h.backoff.isOutage() && (age > giveUpAfter || full && !failure.isOverloaded()):
			queue.events, queue.abandoned = queue.events[1:], append(queue.abandoned, *e)
			h.Log.Error("giving up on webhook delivery", "event", e.ID, "error", err, "kept_in", h.abandonedFile())
		case full, failure.status == http.StatusTooManyRequests: // all others wait too
			h.Log.Warn("webhook is not accepting events; pausing all deliveries", "event", e.ID, "error", err)
		default:
			pause := jitter(min(max(age, minRetryDelay), maxRetryDelay))
			if failure.isOverloaded() && h.backoff.isOutage() { // an outage, in which the pace spaces all requests
				pause = jitter(minRetryDelay)
			}
			queue.retryAt = now.Add(pause)
			h.awaitingRetry.Add(int64(len(queue.events)))
			h.Log.Warn("webhook delivery failed; retrying", "event", e.ID, "error", err, "retry_in", pause.Round(time.Millisecond).String())
			return nil
		}
	}
	return nil
}

// deliveryError is the reason why a delivery failed.
type deliveryError struct {
	status     int           // 0: there was no answer
	retryAfter time.Duration // that the receiver asked for
	error
}

// Unwrap tells errors.Is what it is.
func (r *deliveryError) Unwrap() error { return r.error }

// isOverloaded reports whether the receiver, or what is before it, has too much to do.
func (r *deliveryError) isOverloaded() bool {
	switch r.status {
	case 0, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return r.retryAfter > 0
}

// send posts an event once. It fails with a refusal if that is the receiver's doing.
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
	req.Header.Set("Webhook-Signature", sign(keys, e.ID, now, body))
	res, err := h.http.Do(req)
	if err != nil {
		return &deliveryError{error: err}
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(res.Body, 64<<10)) // so that the connection can be used again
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

// parseRetryAfter reads the header of that name: seconds, or a date.
func parseRetryAfter(text string) time.Duration {
	pause := time.Duration(0)
	if seconds, err := strconv.ParseUint(text, 10, 31); err == nil {
		pause = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(text); err == nil {
		pause = time.Until(at)
	}
	return min(max(pause, 0), maxRetryAfter)
}

// sign makes a signature with each key, so that receivers may know an old one.
func sign(keys [][]byte, id, timestamp string, body []byte) string {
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
	if h.lockedFile == nil {
		return nil
	}
	err := h.lockedFile.Close()
	h.lockedFile, h.queues = nil, nil
	return err
}
