package client

import (
	"errors"
	"net"
	"testing"
)

// TestDialErrorAfterConnection checks that a dial error does not always count as an unsent request. If a reused
// connection breaks, net/http sends the request again on a new connection, and that dial can fail.
func TestDialErrorAfterConnection(t *testing.T) {
	dialErr := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	var d connectionTrace
	d.isWaiting.Store(true)
	if !d.neverConnected(dialErr) {
		t.Error("expected a request without a connection to count as unsent")
	}
	d.connsObtained.Add(1)
	if d.neverConnected(dialErr) {
		t.Error("expected a request that had a connection to count as possibly sent")
	}
}
