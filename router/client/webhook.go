package client

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"stockade/router/api"
)

// maxWebhookClockSkew is how far the timestamp of a webhook may differ from the local clock, in either direction.
const maxWebhookClockSkew = 5 * time.Minute

// minWebhookSecretBytes is the minimum length of a decoded secret. Anyone could forge a signature with an empty
// secret.
const minWebhookSecretBytes = 24

// ErrWebhookSecret means that a webhook secret is empty or malformed. Check your application's configuration.
var ErrWebhookSecret = errors.New("invalid webhook secret: expected whsec_ followed by at least 24 base64-encoded bytes")

// ErrWebhook means that a webhook request failed verification. [WebhookEvent] returns an error that wraps
// ErrWebhook and describes the cause.
var ErrWebhook = errors.New("webhook verification failed")

// WebhookEvent verifies a webhook request from "stockade events" and returns its event. The secret is one
// line of the --secrets file. The body must be the raw request body.
//
// The error matches [ErrWebhook] if a header is missing, the signature is wrong, or the timestamp differs
// from the local clock by more than five minutes. If the secret is empty or malformed, every request fails
// with [ErrWebhookSecret].
//
// An event can be delivered more than once. Use its ID to detect duplicates.
func WebhookEvent(secret string, header http.Header, body []byte) (e api.Event, err error) {
	id := header.Get("Webhook-Id")
	timestamp := header.Get("Webhook-Timestamp")
	signatures := header.Get("Webhook-Signature")
	expected, err := webhookSignature(secret, id, timestamp, body)
	seconds, timestampErr := strconv.ParseInt(timestamp, 10, 64)
	switch {
	case err != nil:
		return e, err
	case id == "" || timestampErr != nil || signatures == "":
		return e, webhookError("invalid webhook: the webhook-id, webhook-timestamp or webhook-signature header is missing")
	case !slices.ContainsFunc(strings.Fields(signatures), func(s string) bool { return hmac.Equal([]byte(s), []byte(expected)) }):
		return e, webhookError("invalid webhook signature: check the secret, and pass the raw request body")
	case time.Since(time.Unix(seconds, 0)).Abs() > maxWebhookClockSkew:
		return e, webhookError("invalid webhook timestamp: it differs from the local clock by more than five minutes")
	}
	err = decodeEvent(body, &e)
	return e, err
}

// webhookError describes why a webhook failed verification. It matches ErrWebhook.
type webhookError string

// Error implements error.
func (f webhookError) Error() string { return string(f) }

// Unwrap returns ErrWebhook.
func (webhookError) Unwrap() error { return ErrWebhook }

// NewWebhookSecret generates a random webhook secret, for use with "stockade events --secrets" and
// [WebhookEvent].
func NewWebhookSecret() string {
	key := make([]byte, sha256.Size)
	rand.Read(key) // never fails
	return "whsec_" + base64.StdEncoding.EncodeToString(key)
}

// SignWebhook returns the headers of a webhook request with the given body, signed at the current time. Use
// it to test your webhook handler.
func SignWebhook(secret string, body []byte) (http.Header, error) {
	id, timestamp := NewKey(), strconv.FormatInt(time.Now().Unix(), 10)
	signed, err := webhookSignature(secret, id, timestamp, body)
	return http.Header{"Webhook-Id": {id}, "Webhook-Timestamp": {timestamp}, "Webhook-Signature": {signed}}, err
}

func webhookSignature(secret, id, timestamp string, body []byte) (string, error) {
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(strings.TrimSpace(secret), "whsec_"))
	if err != nil || len(key) < minWebhookSecretBytes {
		return "", ErrWebhookSecret
	}
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, timestamp, body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil)), nil
}
