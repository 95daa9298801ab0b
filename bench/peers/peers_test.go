package peers

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// startTestServers starts the given servers, and stops them when the test ends.
func servers(t testing.TB, which server) *Servers {
	t.Helper()
	s, err := StartServers(context.Background(), which)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// openPeer starts a peer and its servers.
func open(t testing.TB, k Kind) Peer {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	s := servers(t, k.needs)
	t.Cleanup(cancel)
	p, err := k.open(ctx, s)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// crashSale is a sale in which clients are killed during their requests.
type crash struct {
	sold, soldOut atomic.Int64 // Orders by final outcome.
	killed        atomic.Int64

	mu  sync.Mutex
	has map[string]bool // The orders whose response was Sold.
}

const (
	crashStock   = 400
	crashOrders  = 800
	crashCallers = 32
	crashTries   = 20
)

// TestCrash sells 400 units to 800 orders. Clients are killed at random times and retry the same order until they
// get a response, like a user who presses the button again. The test logs the result of every peer, but asserts
// correctness only for those in crashSafePeers.
func TestCrash(t *testing.T) {
	var table strings.Builder
	fmt.Fprintf(&table, "%-24s %11s %9s %9s %10s %6s %9s\n", "peer", "interrupted", "accepted", "oversold", "duplicated", "lost", "stranded")
	for _, k := range Kinds() {
		t.Run(k.Name, func(t *testing.T) {
			p := open(t, k)
			if err := p.Stock(t.Context(), crashStock); err != nil {
				t.Fatal(err)
			}
			c := &crash{has: make(map[string]bool)}
			c.sell(t, p)
			f := c.findings(t, p)
			fmt.Fprintf(&table, "%-24s %11d %9d %9s %10s %6s %9s\n", k.Name, c.killed.Load(), f.sold, f.over, f.twice, f.lost, f.leaked)
			if right[k.Name] && (f.over != "0" || f.twice != "0" || f.lost != "0" || f.leaked != "0") {
				t.Errorf("got %+v, want no oversold, duplicated, lost or stranded units", f)
			}
		})
	}
	t.Logf("%d units, %d orders\n%s", crashStock, crashOrders, &table)
}

// crashSafePeers lists the peers that must handle killed clients correctly.
var right = map[string]bool{
	"pg-order": true, "pg-for-update": true, "pg-skip-locked": true, "pg-skip-locked-standby": true, "pg-cleanup": true,
	"redis-lua": true, "redis-lua-wait": true, "queue": true, "etcd-txn": true, "etcd-txn-three": true, "stockade": true,
}

func (c *crash) sell(t *testing.T, p Peer) {
	t.Helper()
	orders := make(chan string, crashOrders)
	for n := range crashOrders {
		orders <- fmt.Sprint("order-", n)
	}
	close(orders)
	var wait sync.WaitGroup
	for i := range crashCallers {
		random := rand.New(rand.NewPCG(uint64(i), 1))
		wait.Go(func() {
			for order := range orders {
				c.buy(t, p, order, random)
			}
		})
	}
	wait.Wait()
}

// buyUntilResponse retries an order until it is sold or sold out. Ending the context of an attempt simulates
// killing the client, because it closes the connection.
func (c *crash) buy(t *testing.T, p Peer, order string, random *rand.Rand) {
	for try := range crashTries {
		life := time.Duration(random.Int64N(int64(20 * time.Millisecond)))
		if try > 2 {
			life = 10 * time.Second
		}
		ctx, kill := context.WithTimeout(t.Context(), life)
		o, err := p.Reserve(ctx, order)
		kill()
		switch {
		case err != nil:
			c.killed.Add(1)
			continue
		case o == Sold:
			c.sold.Add(1)
			c.mu.Lock()
			c.has[order] = true
			c.mu.Unlock()
		case o == SoldOut:
			c.soldOut.Add(1)
		default:
			continue
		}
		return
	}
	t.Errorf("%s got no response in %d attempts", order, crashTries)
}

// crashFindings counts the errors of a peer. A count is "?" if it needs orders and the peer stores none.
type findings struct {
	sold   int    // orders whose response was Sold
	over   string // sold orders beyond the stock
	twice  string // orders with more than one unit
	lost   string // orders whose response was Sold, but that have no unit
	leaked string // units that are neither available nor part of an order
}

func (c *crash) findings(t *testing.T, p Peer) (f findings) {
	t.Helper()
	count := settled(t, p)
	f.sold = int(c.sold.Load())
	taken := crashStock - count.Left
	f.over = fmt.Sprint(max(0, f.sold-crashStock))
	if count.Orders == nil {
		f.twice, f.lost = "?", "?"
		f.leaked = fmt.Sprint(max(0, taken-f.sold))
		return f
	}
	var twice, lost, held int
	for _, units := range count.Orders {
		held += units
		if units > 1 {
			twice++
		}
	}
	for order := range c.has {
		if count.Orders[order] == 0 {
			lost++
		}
	}
	f.twice = fmt.Sprint(twice)
	f.lost = fmt.Sprint(lost)
	f.leaked = fmt.Sprint(max(0, taken-held))
	return f
}

// awaitStableState polls a peer's state until it has not changed for a second, because the server may still be
// processing the requests of killed clients.
func settled(t *testing.T, p Peer) Count {
	t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	last, same := Count{Left: -crashStock}, 0
	for {
		count, err := p.Count(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if count.Left == last.Left && len(count.Orders) == len(last.Orders) {
			same++
			if same == 10 {
				return count
			}
		} else {
			same = 0
		}
		last = count
		<-tick.C
	}
}
