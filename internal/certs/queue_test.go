package certs

import (
	"crypto/tls"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/testutil/simtime"
)

// TestHintsOrderHandshakes lets three handshakes wait at a saturated process.
func TestHintsOrderHandshakes(t *testing.T) {
	urgent, additional, both := []string{UrgentHint}, []string{AdditionalHint}, []string{UrgentHint, AdditionalHint}
	for name, row := range map[string]struct {
		hints [3][]string
		want  []int
	}{
		"actions go before a newer crowd":         {[3][]string{urgent, both, nil}, []int{0, 1, 2}},
		"additional connections go last in order": {[3][]string{additional, nil, additional}, []int{1, 0, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				a := newTestAuthority(t)
				client, server := openMember(t, a, "a"), openMember(t, a, "b")
				server.cpu = fakeCPU(1, 1, 30*time.Millisecond)
				p, shut := listen(t, server, HTTPPort)
				defer shut()
				time.Sleep(time.Minute)
				_, _, err := p.connect(t, client, "b") // This uses up the budget.
				check(t, err)

				finished := make(chan int)
				for i, hints := range row.hints {
					conn := tls.Client(p.dial(t), client.current.Load().tlsConfig(func(c *tls.Config) {
						c.ServerName = "b" + nodeDNSNameSuffix
						c.NextProtos = append([]string{"http/1.1"}, hints...)
					}))
					go func() {
						if err := conn.HandshakeContext(t.Context()); err != nil {
							t.Errorf("handshake %d returned %v, want success", i, err)
						} else {
							<-p.accepted
						}
						finished <- i
					}()
					synctest.Wait()
				}
				if order := []int{<-finished, <-finished, <-finished}; !slices.Equal(order, row.want) {
					t.Errorf("the handshakes finished in the order %v, want %v", order, row.want)
				}
			})
		})
	}
}

func TestNoRankIsLockedOut(t *testing.T) {
	const turns = 24
	var q handshakeQueue
	for r := range rank(rankCount) {
		for range turns {
			q.push(new(turn), r)
		}
	}
	for range turns {
		q.pop()
	}
	for r, want := range []int{18, 2, 2, 2} {
		if got := turns - q.byRank[r].Len(); got != want {
			t.Errorf("rank %d got %d of %d turns, want %d", r, got, turns, want)
		}
	}
}
