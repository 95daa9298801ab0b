package exporter

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"stockade/internal/keepalive"
	"stockade/router/api"
)

const (
	// webhookTimeout is how long a receiver may take to respond.
	webhookTimeout = 20 * time.Second
	// maxRetryAfter limits the delay that a receiver can request with the Retry-After header.
	maxRetryAfter = time.Hour
	// webhookSecretPrefix is the prefix that Standard Webhooks defines for a signing secret.
	webhookSecretPrefix = "whsec_"
	// maxSecretsFileBytes limits the part of the secrets file that is used.
	maxSecretsFileBytes = 4096
)

func (h *Webhook) configureHTTPClient() {
	if h.http.Transport == nil {
		t := keepalive.NewTransport(webhookTimeout, keepalive.Timeout)
		t.MaxIdleConnsPerHost = maxConcurrentDeliveries
		t.MaxConnsPerHost = maxConcurrentDeliveries
		h.http.Transport = t
	}
	h.http.Timeout = webhookTimeout
	// Following a redirect would turn the POST into a GET without the event. That request might return 200, and the
	// event would be lost.
	h.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
}

// readSigningKeys reads the secrets file.
func (h *Webhook) readSigningKeys() (keys [][]byte, err error) {
	text, err := os.ReadFile(h.SecretsFile)
	if err != nil {
		return nil, err
	}
	for secret := range strings.FieldsSeq(string(text[:min(len(text), maxSecretsFileBytes)])) {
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

// deliveryError describes a request that the receiver rejected or did not respond to.
type deliveryError struct {
	status     int           // The HTTP status, or 0 if there was no response.
	retryAfter time.Duration // The delay from the Retry-After header, or 0.
	error
}

// Unwrap returns the underlying error.
func (e *deliveryError) Unwrap() error { return e.error }

// isUnavailable reports whether the receiver, or a proxy in front of it, is overloaded or unreachable.
func (e *deliveryError) isUnavailable() bool {
	switch e.status {
	case 0, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}

// send posts an event once. It returns a *deliveryError if the event should be retried, and another error if all
// deliveries must stop.
func (h *Webhook) send(ctx context.Context, e *api.Event, keys [][]byte) error {
	body, err := json.Marshal(e)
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
		return fmt.Errorf("webhook returned %s: %w", res.Status, errDestinationGone)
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
