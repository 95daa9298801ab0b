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

	"github.com/go-json-experiment/json"

	"stockade/router/api"
)

// webhookAge is how old a webhook may be, or how far ahead its clock.
const webhookAge = 5 * time.Minute

// leastSecret is how many bytes a secret has at least. Everybody could sign with an empty one.
const leastSecret = 24

// ErrWebhookSecret means that WebhookEvent got no secret, perhaps because a setting is missing.
var ErrWebhookSecret = errors.New("the secret of webhooks is whsec_ and at least 24 bytes in base64; this is none")

// ErrWebhook means that a request is no webhook of somebody who knows the secret, or an old one. Errors that wrap it say which.
var ErrWebhook = errors.New("the webhook is not signed with this secret, or older than five minutes")

// WebhookEvent returns the event that "stockade events --to https://…" has posted. The secret is a line of its file
// of secrets, and body what was sent, unchanged. The same event may come again, with the same ID.
func WebhookEvent(secret string, header http.Header, body []byte) (e api.Event, err error) {
	id, at, signatures := header.Get("Webhook-Id"), header.Get("Webhook-Timestamp"), header.Get("Webhook-Signature")
	right, err := signature(secret, id, at, body)
	seconds, unread := strconv.ParseInt(at, 10, 64)
	switch {
	case err != nil:
		return e, err
	case id == "" || unread != nil || signatures == "":
		return e, forged("the webhook lacks one of the headers webhook-id, webhook-timestamp and webhook-signature")
	case !slices.ContainsFunc(strings.Fields(signatures), func(s string) bool { return hmac.Equal([]byte(s), []byte(right)) }):
		return e, forged("the webhook is not signed with this secret, or its body was changed")
	case time.Since(time.Unix(seconds, 0)).Abs() > webhookAge:
		return e, forged("the webhook is older than five minutes, or a clock is wrong")
	}
	return e, json.Unmarshal(body, &e)
}

// forged is ErrWebhook with its cause.
type forged string

// Error implements error.
func (f forged) Error() string { return string(f) }

// Unwrap gives ErrWebhook.
func (forged) Unwrap() error { return ErrWebhook }

// NewWebhookSecret makes a secret, for the file of "stockade events --secrets" and for WebhookEvent.
func NewWebhookSecret() string {
	key := make([]byte, sha256.Size)
	rand.Read(key) // never fails
	return "whsec_" + base64.StdEncoding.EncodeToString(key)
}

// SignWebhook gives the headers with which a body would be posted now, for your tests.
func SignWebhook(secret string, body []byte) (http.Header, error) {
	id, at := NewKey(), strconv.FormatInt(time.Now().Unix(), 10)
	signed, err := signature(secret, id, at, body)
	return http.Header{"Webhook-Id": {id}, "Webhook-Timestamp": {at}, "Webhook-Signature": {signed}}, err
}

func signature(secret, id, at string, body []byte) (string, error) {
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(strings.TrimSpace(secret), "whsec_"))
	if err != nil || len(key) < leastSecret {
		return "", ErrWebhookSecret
	}
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, at, body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil)), nil
}
