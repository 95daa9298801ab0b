package server

import (
	"strings"
	"testing"
)

// TestAdvertisedAddr checks that a node never advertises an unspecified address such as 0.0.0.0.
func TestAdvertisedAddr(t *testing.T) {
	for _, listens := range []string{"127.0.0.1:8400", "[::1]:8400", "192.0.2.7:8400"} {
		if got, err := advertisedAddr(listens, listens); err != nil || got != listens {
			t.Errorf("%s is advertised as %s (error %v), want the same address", listens, got, err)
		}
	}
	if got, err := advertisedAddr("192.0.2.7:40123", "a.shop:0"); err != nil || got != "a.shop:40123" {
		t.Errorf("a hostname is advertised as %s (error %v), want a.shop:40123", got, err)
	}
	for _, listens := range []string{"0.0.0.0:8400", "[::]:8400"} {
		got, err := advertisedAddr(listens, listens)
		if err != nil || strings.HasPrefix(got, "0.0.0.0") || strings.HasPrefix(got, "[::]") || !strings.HasSuffix(got, ":8400") {
			t.Errorf("%s is advertised as %s (error %v), want a specific host with port 8400", listens, got, err)
		}
	}
}

func TestIsLoopback(t *testing.T) {
	for addr, loopback := range map[string]bool{"127.0.0.1:1": true, "127.8.8.8:1": true, "[::1]:1": true, "localhost:1": true, "1.1.1.1:1": false} {
		if isLoopback(addr) != loopback {
			t.Errorf("isLoopback(%s) = %v, want %v", addr, !loopback, loopback)
		}
	}
}
