package client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// TestDialErrorAfterConnection checks that a dial error does not always count as an unsent request. If a reused
// connection breaks, net/http sends the request again on a new connection, and that dial can fail.
func TestDialErrorAfterConnection(t *testing.T) {
	dialErr := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	var d connectionTrace
	d.isReported.Store(true)
	if !d.neverConnected(dialErr) {
		t.Error("expected a request without a connection to count as unsent")
	}
	d.connsObtained.Add(1)
	if d.neverConnected(dialErr) {
		t.Error("expected a request that had a connection to count as possibly sent")
	}
}

// TestAttemptThatEndsBeforeItDialsIsNotSent covers an attempt whose context ends before net/http asks for a connection.
func TestAttemptThatEndsBeforeItDialsIsNotSent(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") }))
	defer server.Close()
	c, err := New(Config{Nodes: []string{server.URL}, FixedNodes: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	response := c.roundTrip(ended, c.nodes.find(server.URL), &request{method: http.MethodPost, path: "/", timeout: time.Second})
	if !response.certainlyNotSent {
		t.Errorf("the attempt failed with %v and an unknown outcome, want it to count as not sent", response.err)
	}
}
