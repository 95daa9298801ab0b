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
func startTestServers(t testing.TB, which serverSet) *Servers {
	t.Helper()
	s, err := StartServers(context.Background(), which)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// openPeer starts a peer and its servers.
func openPeer(t testing.TB, k Kind) Peer {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	s := startTestServers(t, k.servers)
	t.Cleanup(cancel)
	p, err := k.open(ctx, s)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// crashSale is a sale in which clients are killed during their requests.
type crashSale struct {
	sold, soldOut atomic.Int64 // Orders by final outcome.
	killed        atomic.Int64

	mu         sync.Mutex
	soldOrders map[string]bool // The orders whose response was Sold.
}

const (
	crashStock       = 400
	crashOrders      = 800
	crashCallers     = 32
	crashMaxAttempts = 20
)

// TestCrash sells 400 units to 800 orders. Clients are killed at random times and retry the same order until they
// get a response, like a user who presses the button again. The test logs the result of every peer, but asserts
// correctness only for those in crashSafePeers.
func TestCrash(t *testing.T) {
	var table strings.Builder
	fmt.Fprintf(&table, "%-24s %11s %9s %9s %10s %6s %9s\n", "peer", "interrupted", "accepted", "oversold", "duplicated", "lost", "stranded")
	for _, k := range Kinds() {
		t.Run(k.Name, func(t *testing.T) {
			p := openPeer(t, k)
			if err := p.ResetStock(t.Context(), crashStock); err != nil {
				t.Fatal(err)
			}
			c := &crashSale{soldOrders: make(map[string]bool)}
			c.run(t, p)
			f := c.countErrors(t, p)
			fmt.Fprintf(&table, "%-24s %11d %9d %9s %10s %6s %9s\n", k.Name, c.killed.Load(), f.sold, f.oversold, f.duplicated, f.lost, f.stranded)
			if crashSafePeers[k.Name] && (f.oversold != "0" || f.duplicated != "0" || f.lost != "0" || f.stranded != "0") {
				t.Errorf("got %+v, want no oversold, duplicated, lost or stranded units", f)
			}
		})
	}
	t.Logf("%d units, %d orders\n%s", crashStock, crashOrders, &table)
}

// crashSafePeers lists the peers that must handle killed clients correctly.
var crashSafePeers = map[string]bool{
	"pg-order": true, "pg-for-update": true, "pg-skip-locked": true, "pg-skip-locked-standby": true, "pg-cleanup": true,
	"redis-lua": true, "redis-lua-wait": true, "queue": true, "etcd-txn": true, "etcd-txn-three": true, "stockade": true,
}

func (c *crashSale) run(t *testing.T, p Peer) {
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
				c.buyUntilResponse(t, p, order, random)
			}
		})
	}
	wait.Wait()
}

// buyUntilResponse retries an order until it is sold or sold out. Ending the context of an attempt simulates
// killing the client, because it closes the connection.
func (c *crashSale) buyUntilResponse(t *testing.T, p Peer, order string, random *rand.Rand) {
	for try := range crashMaxAttempts {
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
			c.soldOrders[order] = true
			c.mu.Unlock()
		case o == SoldOut:
			c.soldOut.Add(1)
		default:
			continue
		}
		return
	}
	t.Errorf("%s got no response in %d attempts", order, crashMaxAttempts)
}

// crashFindings counts the errors of a peer. A count is "?" if it needs orders and the peer stores none.
type crashFindings struct {
	sold       int    // orders whose response was Sold
	oversold   string // sold orders beyond the stock
	duplicated string // orders with more than one unit
	lost       string // orders whose response was Sold, but that have no unit
	stranded   string // units that are neither available nor part of an order
}

func (c *crashSale) countErrors(t *testing.T, p Peer) (f crashFindings) {
	t.Helper()
	count := awaitStableState(t, p)
	f.sold = int(c.sold.Load())
	taken := crashStock - count.Available
	f.oversold = fmt.Sprint(max(0, f.sold-crashStock))
	if count.Orders == nil {
		f.duplicated, f.lost = "?", "?"
		f.stranded = fmt.Sprint(max(0, taken-f.sold))
		return f
	}
	var twice, lost, reserved int
	for _, units := range count.Orders {
		reserved += units
		if units > 1 {
			twice++
		}
	}
	for order := range c.soldOrders {
		if count.Orders[order] == 0 {
			lost++
		}
	}
	f.duplicated = fmt.Sprint(twice)
	f.lost = fmt.Sprint(lost)
	f.stranded = fmt.Sprint(max(0, taken-reserved))
	return f
}

// awaitStableState polls a peer's state until it has not changed for a second, because the server may still be
// processing the requests of killed clients.
func awaitStableState(t *testing.T, p Peer) StockState {
	t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	last, same := StockState{Available: -crashStock}, 0
	for {
		count, err := p.ReadState(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if count.Available == last.Available && len(count.Orders) == len(last.Orders) {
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
