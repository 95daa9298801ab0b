package rejectlog

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// TestOneLineForEachSource checks that a source is logged once per hour, and that the number of sources is limited.
func TestOneLineForEachSource(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var text bytes.Buffer
		log := NewLog(slog.New(slog.NewTextHandler(&text, nil)))
		lines := func(want int) {
			t.Helper()
			if n := bytes.Count(text.Bytes(), []byte("\n")); n != want {
				t.Errorf("logged %d lines, want %d", n, want)
			}
			text.Reset()
		}
		from := func(host, port int) net.Addr {
			return &net.TCPAddr{IP: net.IPv4(10, 0, byte(host>>8), byte(host)), Port: port}
		}
		why := errors.New("the client does not use TLS")
		for port := range 100 {
			log.LogOncePerHost("peer", from(1, port), why)
		}
		lines(1)
		for host := range 2 * maxSourcesPerInterval {
			log.LogOncePerHost("peer", from(host, 1), why)
		}
		lines(maxSourcesPerInterval - 1)
		time.Sleep(resetInterval + 1)
		log.LogOncePerHost("peer", from(1, 1), why)
		lines(1)
	})
}
