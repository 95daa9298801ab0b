// Package apitest sends HTTP requests from a test to a running node or router.
package apitest

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// Response is an HTTP response whose body has been read completely.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// Decode unmarshals the JSON body into v, and fails the test on an error.
func (r Response) Decode(t *testing.T, v any) {
	t.Helper()
	if err := json.Unmarshal(r.Body, v); err != nil {
		t.Fatalf("decode the response %s: %v", r.Body, err)
	}
}

// Client is the HTTP client that [Call] uses.
var Client = &http.Client{Timeout: clitest.Timeout, Transport: newTransport(clitest.Timeout)}

// ImpatientClient is for requests that may never end, such as those to a frozen or partitioned node. Its callers must
// tolerate a timeout, for example by trying the next node.
var ImpatientClient = &http.Client{Timeout: 10 * time.Second, Transport: newTransport(2 * time.Second)}

// newTransport returns a transport that keeps enough idle connections for tests with many concurrent callers.
func newTransport(dialTimeout time.Duration) *http.Transport {
	return &http.Transport{
		MaxIdleConnsPerHost: 256,
		DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
		// The server closes a connection that has carried no request after 5 seconds. The client must close it first.
		IdleConnTimeout: 2 * time.Second,
	}
}

// PatientClient is for requests that a test sends only once. It gives them the longest deadline that the API allows, so
// that the router waits for a slow disk or an election instead of returning 503 or 504.
var PatientClient = &http.Client{Timeout: clitest.Timeout, Transport: patientTransport{}}

type patientTransport struct{}

func (patientTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Header.Get("X-Timeout-Ms") == "" {
		req = req.Clone(req.Context())
		req.Header.Set("X-Timeout-Ms", "30000")
	}
	return Client.Transport.RoundTrip(req)
}

// Call sends one request to addr. The idempotency key may be empty. A body that is not nil is sent as JSON.
func Call(method, addr, path, key string, body any) (Response, error) {
	return CallWith(Client, method, addr, path, key, body)
}

// CallWith is like [Call], but uses the given client.
func CallWith(client *http.Client, method, addr, path, key string, body any) (Response, error) {
	req, err := NewRequest(method, addr, path, key, body)
	if err != nil {
		return Response{}, err
	}
	return Send(client, req)
}

// NewRequest returns the request that [Call] sends.
func NewRequest(method, addr, path, key string, body any) (*http.Request, error) {
	var payload io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		payload = bytes.NewReader(text)
	}
	req, err := http.NewRequestWithContext(context.Background(), method, "http://"+addr+path, payload)
	if err != nil {
		return nil, err
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if key != "" {
		req.Header.Set("Idempotency-Key", key)
	}
	return req, nil
}

// Send sends a request and reads the whole response.
func Send(client *http.Client, req *http.Request) (Response, error) {
	resp, err := client.Do(req)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	return Response{Status: resp.StatusCode, Header: resp.Header, Body: body}, err
}

// MustCall is like [Call], but uses [PatientClient], and fails the test unless the response has the status wantStatus.
func MustCall(t *testing.T, wantStatus int, method, addr, path, key string, body any) Response {
	t.Helper()
	resp, err := CallWith(PatientClient, method, addr, path, key, body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	if resp.Status != wantStatus {
		t.Fatalf("%s %s returned status %d, want %d: %s", method, path, resp.Status, wantStatus, resp.Body)
	}
	return resp
}

// ReserveOne reserves one unit of a SKU through the HTTP address addr, and fails the test unless that succeeds.
func ReserveOne(t *testing.T, addr, sku, key string) api.Reservation {
	t.Helper()
	var reservation api.Reservation
	body := map[string]any{"sku": sku, "quantity": 1}
	MustCall(t, http.StatusCreated, http.MethodPost, addr, "/v1/reservations", key, body).Decode(t, &reservation)
	return reservation
}
