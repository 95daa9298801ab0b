package peers

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// crashSale is a sale in which clients are killed during their requests.
type crashSale struct {
	abandoned atomic.Int64
	sold      atomic.Int64

	mu         sync.Mutex
	soldOrders map[string]bool // The orders whose response was Sold.
}

const (
	crashStock       = 400
	crashOrders      = 800
	crashCallers     = 32
	crashMaxAttempts = 20
)

// runCrashSale sells 400 units to 800 orders. Clients are killed at random times and retry the same order until they
// get a response, like a user who presses the button again.
func runCrashSale(t *testing.T, p Peer) crashFindings {
	if err := p.ResetStock(t.Context(), crashStock); err != nil {
		t.Fatal(err)
	}
	c := &crashSale{soldOrders: make(map[string]bool)}
	c.run(t, p)
	if c.abandoned.Load() == 0 {
		t.Error("no client crashed during a request, so the sale shows nothing")
	}
	return c.countErrors(t, p)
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
// killing the client, because it closes the connection of every client that does not batch.
func (c *crashSale) buyUntilResponse(t *testing.T, p Peer, order string, random *rand.Rand) {
	for try := range crashMaxAttempts {
		life := time.Duration(random.Int64N(int64(20 * time.Millisecond)))
		if try > 2 {
			life = 10 * time.Second
		}
		ctx, kill := context.WithTimeout(t.Context(), life)
		o, err := p.Reserve(ctx, order)
		hasCrashed := ctx.Err() != nil
		kill()
		switch {
		case err != nil:
			if hasCrashed {
				c.abandoned.Add(1)
			}
			continue
		case o == Sold:
			c.sold.Add(1)
			c.mu.Lock()
			c.soldOrders[order] = true
			c.mu.Unlock()
		case o == Busy:
			continue
		}
		return
	}
	t.Errorf("%s got no response in %d attempts", order, crashMaxAttempts)
}

// crashFindings counts the errors of a peer.
type crashFindings struct {
	sold       int // orders whose response was Sold
	oversold   int // sold orders beyond the stock
	stranded   int // units that are neither available nor part of an order
	duplicated int // orders with more than one unit
	lost       int // orders whose response was Sold, but that have no unit
}

func (f crashFindings) isCorrect() bool {
	return f.sold == crashStock && f.stranded+f.duplicated+f.lost == 0
}

// String describes the result for the table of patterns.
func (f crashFindings) String() string {
	if f.isCorrect() {
		return "Correct"
	}
	var faults []string
	for _, fault := range []struct {
		name  string
		count int
	}{{"oversold", f.oversold}, {"stranded", f.stranded}, {"duplicated", f.duplicated}, {"lost", f.lost}} {
		if fault.count > 0 {
			faults = append(faults, fmt.Sprint(fault.count, " ", fault.name))
		}
	}
	return "**" + cmp.Or(strings.Join(faults, ", "), "Units left unsold") + "**"
}

func (c *crashSale) countErrors(t *testing.T, p Peer) crashFindings {
	t.Helper()
	count := awaitStableState(t, p)
	f := crashFindings{sold: int(c.sold.Load())}
	taken := crashStock - count.Available
	f.oversold = max(0, f.sold-crashStock)
	reserved := 0
	for _, units := range count.Orders {
		reserved += units
		if units > 1 {
			f.duplicated++
		}
	}
	for order := range c.soldOrders {
		if count.Orders[order] == 0 {
			f.lost++
		}
	}
	f.stranded = max(0, taken-reserved)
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
