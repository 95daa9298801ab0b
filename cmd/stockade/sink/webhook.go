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
	// webhookLanes is how many events are under way at once, of different reservations.
	webhookLanes = 32
	// firstRetry and longestRetry are between attempts of an event that is refused: as long as it has been
	// refused already.
	firstRetry   = time.Second
	longestRetry = 10 * time.Minute
	// patience is how long events of a subject are retried while others are received.
	patience = 3 * 24 * time.Hour
	// maxWaiting is how many events may wait for a retry, about a kilobyte each.
	maxWaiting = 1000
	// maxRetryAfter is the longest pause that a receiver can ask for.
	maxRetryAfter = time.Hour
	// secretPrefix begins a secret.
	secretPrefix = "whsec_"
	// maxSecret bounds the file of secrets.
	maxSecret = 4096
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

	http   http.Client
	locked *os.File
	pace   pace
	lanes  map[string]*lane // what is not received yet, by subject
	// taken counts the events that were received, and waiting those of lanes that wait for a retry. Write
	// begins both anew.
	taken, waiting atomic.Int64
}

// lane has the events of one subject in their order. One goroutine posts them.
type lane struct {
	events  []api.Event
	refused time.Time // since when none was received, but refused; zero: the last one was received
	retry   time.Time // not before
	givenUp []api.Event
}

// Open implements Sink.
func (h *Webhook) Open(context.Context) (after string, err error) {
	if h.http.Transport == nil {
		t := http.DefaultTransport.(*http.Transport).Clone()
		t.MaxIdleConnsPerHost = webhookLanes
		h.http.Transport = t
	}
	h.http.Timeout = webhookTimeout
	// To follow a redirect would turn the POST into a GET without the event, which may well be answered 200.
	h.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	if _, err := h.keys(); err != nil {
		return "", err
	}
	if info, err := os.Stat(h.State); err == nil && !info.Mode().IsRegular() { // such as /dev/null, whose place it would take
		return "", fmt.Errorf("state file %s is not a regular file", h.State)
	}
	if h.locked == nil {
		h.locked, err = os.OpenFile(h.State+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	}
	if err == nil {
		err = lock(h.locked)
	}
	if err != nil {
		return "", err
	}
	return h.load()
}

// keys reads the file of secrets, which may change at any time.
func (h *Webhook) keys() (keys [][]byte, err error) {
	text, err := os.ReadFile(h.Secrets)
	if err != nil {
		return nil, err
	}
	for _, secret := range strings.Fields(string(text[:min(len(text), maxSecret)])) {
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
	free := make(chan struct{}, webhookLanes)
	for _, l := range h.due(events) {
		free <- struct{}{}
		posting.Go(func() {
			defer func() { <-free }()
			if err := h.post(ctx, l); err != nil {
				stop(err)
			}
		})
	}
	posting.Wait()
	if err := context.Cause(ctx); err != nil {
		return result, err
	}
	var givenUp []api.Event
	for key, l := range h.lanes {
		givenUp, l.givenUp = append(givenUp, l.givenUp...), nil
		if len(l.events) == 0 {
			delete(h.lanes, key)
		} else if result.Retry.IsZero() || l.retry.Before(result.Retry) {
			result.Retry = l.retry
		}
	}
	if err := h.keepRefused(givenUp); err != nil {
		return result, err
	}
	result.Taken, result.GivenUp = int(h.taken.Load()), len(givenUp)
	return result, h.keep(after)
}

// due adds events to their lanes, and returns the lanes that can be posted now.
func (h *Webhook) due(events []api.Event) (due []*lane) {
	h.taken.Store(0)
	h.waiting.Store(0)
	now := time.Now()
	for _, l := range h.lanes {
		if now.Before(l.retry) {
			h.waiting.Add(int64(len(l.events)))
		} else {
			due = append(due, l)
		}
	}
	for i := range events {
		if l := h.add(&events[i]); len(l.events) == 1 {
			due = append(due, l)
		}
	}
	return due
}

// add adds an event to its lane.
func (h *Webhook) add(e *api.Event) *lane {
	if e.Type == api.EventBuyerErased {
		h.forget(e.Data.BuyerID)
	}
	key := subject(e)
	l := h.lanes[key]
	if l == nil {
		l = new(lane)
		h.lanes[key] = l
	}
	l.events = append(l.events, *e)
	return l
}

// forget takes a buyer out of what waits: it may be posted after the event that says that he is erased.
func (h *Webhook) forget(buyer string) {
	for _, l := range h.lanes {
		for i := range l.events {
			if r := l.events[i].Data.Reservation; r != nil && r.BuyerID == buyer {
				r.BuyerID = ""
			}
		}
	}
}

// subject is what events must be in order of.
func subject(e *api.Event) string {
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

// post posts the events of a lane, until one is refused.
func (h *Webhook) post(ctx context.Context, l *lane) error {
	for len(l.events) > 0 {
		e := &l.events[0]
		if err := h.pace.wait(ctx); err != nil {
			return err
		}
		sent := time.Now()
		err := h.send(ctx, e)
		if err == nil {
			h.pace.succeeded(sent)
			h.taken.Add(1)
			l.events, l.refused = l.events[1:], time.Time{}
			continue
		}
		no := (*refusal)(nil)
		if !errors.As(err, &no) || no.status == http.StatusGone || ctx.Err() != nil {
			return err
		}
		h.pace.failed(sent, no.busy(), no.pause)
		now := time.Now()
		if l.refused.IsZero() {
			l.refused = now
		}
		age := now.Sub(l.refused)
		full := h.waiting.Load() >= maxWaiting || len(l.events) >= maxWaiting && age > longestRetry
		switch {
		case !h.pace.stopped() && (age > patience || full && !no.busy()):
			l.events, l.givenUp = l.events[1:], append(l.givenUp, *e)
			h.Log.Error("giving up on webhook delivery", "event", e.ID, "error", err, "kept_in", h.refusedFile())
		case full, no.status == http.StatusTooManyRequests: // all others wait too
			h.Log.Warn("webhook is not accepting events; pausing all deliveries", "event", e.ID, "error", err)
		default:
			pause := jitter(min(max(age, firstRetry), longestRetry))
			if no.busy() && h.pace.stopped() { // an outage, in which the pace spaces all requests
				pause = jitter(firstRetry)
			}
			l.retry = now.Add(pause)
			h.waiting.Add(int64(len(l.events)))
			h.Log.Warn("webhook delivery failed; retrying", "event", e.ID, "error", err, "retry_in", pause.Round(time.Millisecond).String())
			return nil
		}
	}
	return nil
}

// refusal is the reason why a delivery failed.
type refusal struct {
	status int           // 0: there was no answer
	pause  time.Duration // that the receiver asked for
	error
}

// Unwrap tells errors.Is what it is.
func (r *refusal) Unwrap() error { return r.error }

// busy reports whether the receiver, or what is before it, has too much to do.
func (r *refusal) busy() bool {
	switch r.status {
	case 0, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return r.pause > 0
}

// send posts an event once. It fails with a refusal if that is the receiver's doing.
func (h *Webhook) send(ctx context.Context, e *api.Event) error {
	message := *e
	message.Cursor = ""
	body, err := json.Marshal(&message)
	if err != nil {
		return err
	}
	keys, err := h.keys()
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
		return &refusal{error: err}
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(res.Body, 64<<10)) // so that the connection can be used again
	_ = res.Body.Close()
	to := res.Header.Get("Location")
	switch {
	case res.StatusCode/100 == 2:
		return nil
	case res.StatusCode == http.StatusGone:
		err = fmt.Errorf("webhook returned %s: %w", res.Status, errUnwanted)
	case res.StatusCode/100 == 3 && to != "":
		err = fmt.Errorf("webhook returned %s: redirects are not followed, so set --to to %s", res.Status, to)
	default:
		err = fmt.Errorf("webhook returned %s", res.Status)
	}
	return &refusal{res.StatusCode, retryAfter(res.Header.Get("Retry-After")), err}
}

// retryAfter reads the header of that name: seconds, or a date.
func retryAfter(text string) time.Duration {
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
	if h.locked == nil {
		return nil
	}
	err := h.locked.Close()
	h.locked, h.lanes = nil, nil
	return err
}
