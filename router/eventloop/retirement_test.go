package eventloop

import (
	"math/rand/v2"
	"net"
	"slices"
	"testing"
	"time"

	"stockade/internal/certs"
	"stockade/internal/testutil/testseed"
)

var _ handshakeListener = (*certs.Listener)(nil)

// fakeHandshakes is a listener whose handshakes wait when a test says so.
type fakeHandshakes struct {
	net.Listener
	areWaiting bool
}

func (f *fakeHandshakes) HasWaitingHandshakes() bool { return f.areWaiting }

func TestOnlyOldBusyConnectionsAreRetired(t *testing.T) {
	r, now := newRetirer(), time.Now()
	var usage connUsage
	for i := range busyRequests {
		now = now.Add(2 * busyLifetime)
		if r.countRequest(&usage, now) {
			t.Fatalf("request %d retired a connection that was not busy", i+1)
		}
	}
	if r.countRequest(&usage, now.Add(busyLifetime-time.Second)) {
		t.Error("a busy connection was retired before the end of its lifetime")
	}
	if !r.countRequest(&usage, now.Add(busyLifetime)) {
		t.Error("a busy connection stayed open at the end of its lifetime")
	}
}

func TestRetirementLimits(t *testing.T) {
	r, now := newRetirer(), time.Now()
	handshakes := new(fakeHandshakes)
	r.watchHandshakes(handshakes)
	for _, step := range []struct {
		handshakesWait bool
		want           int
	}{{false, 20}, {true, 0}, {false, 20}} {
		handshakes.areWaiting = step.handshakesWait
		retired := 0
		for range 1000 {
			now = now.Add(time.Millisecond)
			if r.countRequest(&connUsage{requests: busyRequests}, now) {
				retired++
			}
		}
		if retired != step.want {
			t.Errorf("handshakes wait: %v: %d connections were retired in a second, want %d", step.handshakesWait, retired, step.want)
		}
	}
}

// TestAddedRoutersGetTheirShare simulates two routers that join two others behind a balancer that chooses at random.
func TestAddedRoutersGetTheirShare(t *testing.T) {
	const requestInterval = 500 * time.Millisecond
	random := rand.New(rand.NewPCG(testseed.Seed(t), 0))
	for _, connections := range []int{1000, 4000} {
		routers := []*retirer{newRetirer(), newRetirer(), newRetirer(), newRetirer()}
		routerOf, usages := make([]int, connections), make([]connUsage, connections)
		for i := range routerOf {
			routerOf[i] = i % 2
		}
		now := time.Now()
		run := func(period time.Duration, activeRouters int) {
			for end := now.Add(period); now.Before(end); now = now.Add(requestInterval / time.Duration(connections)) {
				if i := random.IntN(connections); routers[routerOf[i]].countRequest(&usages[i], now) {
					routerOf[i], usages[i] = random.IntN(activeRouters), connUsage{}
				}
			}
		}
		run(2*time.Minute, 2)
		run(3*time.Minute, len(routers))

		counts := make([]int, len(routers))
		for _, router := range routerOf {
			counts[router]++
		}
		if want := 7 * connections / len(routers) / 10; slices.Min(counts) < want {
			t.Errorf("the routers have %v connections, want at least %d each", counts, want)
		}
	}
}
