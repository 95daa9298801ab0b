package server

import (
	"strings"
	"testing"
)

// TestAdvertisedAddr: others are never told the address of all interfaces.
func TestAdvertisedAddr(t *testing.T) {
	for _, listens := range []string{"127.0.0.1:8400", "[::1]:8400", "192.0.2.7:8400"} {
		if got, err := advertisedAddr(listens, listens); err != nil || got != listens {
			t.Errorf("%s is advertised as %s, %v", listens, got, err)
		}
	}
	if got, err := advertisedAddr("192.0.2.7:40123", "a.shop:0"); err != nil || got != "a.shop:40123" {
		t.Errorf("a name is advertised as %s, %v", got, err)
	}
	for _, listens := range []string{"0.0.0.0:8400", "[::]:8400"} {
		got, err := advertisedAddr(listens, listens)
		if err != nil || strings.HasPrefix(got, "0.0.0.0") || strings.HasPrefix(got, "[::]") || !strings.HasSuffix(got, ":8400") {
			t.Errorf("%s is advertised as %s, %v", listens, got, err)
		}
	}
}

func TestIsLoopback(t *testing.T) {
	for addr, loopback := range map[string]bool{"127.0.0.1:1": true, "127.8.8.8:1": true, "[::1]:1": true, "localhost:1": true, "1.1.1.1:1": false} {
		if isLoopback(addr) != loopback {
			t.Errorf("isLoopback(%s) is %v", addr, !loopback)
		}
	}
}
