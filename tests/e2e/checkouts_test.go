package e2e

import (
	"context"
	"fmt"
	"net/http/httptrace"
	"slices"
	"sync"
	"time"

	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/proctest"
)

const (
	checkoutSKU     = "checkout"
	checkoutRate    = 30 // per second
	checkoutClients = 4  // Chance decides which node a client uses, so one client would show too little.
)

// checkout is the record of one reservation and its confirmation.
type checkout struct {
	began     time.Time
	took      time.Duration
	err       error
	addresses []string // The addresses to which the checkout sent requests.
}

// checkouts is a list of checkouts.
type checkouts []checkout

// runCheckouts starts checkouts at a fixed rate until during returns, and waits for them. It uses Go clients with
// default settings, whose list of nodes starts with first.
func (l *machineFaultRun) runCheckouts(first *proctest.Process, during func()) (all checkouts) {
	addresses := []string{first.HTTP}
	for _, p := range l.otherNodes(first) {
		addresses = append(addresses, p.HTTP)
	}
	var clients []*client.Client
	for range checkoutClients {
		c, err := client.New(client.Config{Nodes: addresses})
		if err != nil {
			l.t.Fatal(err)
		}
		defer c.Close()
		clients = append(clients, c)
	}
	var mu sync.Mutex
	run := startLoad(atRate(checkoutRate), func(number int) error {
		result := checkOut(l.t.Context(), clients[number%len(clients)])
		mu.Lock()
		defer mu.Unlock()
		all = append(all, result)
		return result.err
	})
	run.stopAfter(during)
	return all
}

// checkOut reserves one unit and confirms the reservation.
func checkOut(ctx context.Context, c *client.Client) checkout {
	var mu sync.Mutex // A client can trace its requests on other goroutines.
	var addresses []string
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: func(address string) {
		mu.Lock()
		defer mu.Unlock()
		addresses = append(addresses, address)
	}})
	began := time.Now()
	reservation, err := c.Reserve(ctx, "", api.ReserveRequest{SKU: checkoutSKU, Quantity: 1})
	if err == nil {
		_, err = c.Confirm(ctx, reservation.ID)
	}
	mu.Lock()
	defer mu.Unlock()
	return checkout{began: began, took: time.Since(began), err: err, addresses: slices.Clone(addresses)}
}

// where returns the checkouts for which matches returns true.
func (all checkouts) where(matches func(checkout) bool) checkouts {
	return slices.DeleteFunc(slices.Clone(all), func(c checkout) bool { return !matches(c) })
}

func (all checkouts) before(t time.Time) checkouts {
	return all.where(func(c checkout) bool { return c.began.Before(t) })
}

func (all checkouts) after(t time.Time) checkouts {
	return all.where(func(c checkout) bool { return c.began.After(t) })
}

func (all checkouts) failed() checkouts {
	return all.where(func(c checkout) bool { return c.err != nil })
}

// String summarizes the outcomes and the durations.
func (all checkouts) String() string {
	if len(all) == 0 {
		return "no checkouts"
	}
	var durations []time.Duration
	for _, c := range all {
		durations = append(durations, c.took.Round(100*time.Microsecond))
	}
	slices.Sort(durations)
	slow := all.where(func(c checkout) bool { return c.took > time.Second })
	return fmt.Sprintf("%d checkouts, %d failed, %d over a second, median %v, longest %v",
		len(all), len(all.failed()), len(slow), durations[len(all)/2], durations[len(all)-1])
}

// expectNoFailures records a problem if a checkout has failed.
func (l *machineFaultRun) expectNoFailures(all checkouts) {
	if failed := all.failed(); len(failed) > 0 {
		l.recordProblem("%d of %d checkouts failed, want none; the first error is: %v", len(failed), len(all), failed[0].err)
	}
}

// expectNodeAvoided records a problem unless nearly all checkouts used only other nodes than the given one.
func (l *machineFaultRun) expectNodeAvoided(all checkouts, p *proctest.Process) {
	const maxPercent = 2
	// A checkout without a trace counts against the client, so that the check cannot pass by accident.
	atNode := all.where(func(c checkout) bool { return len(c.addresses) == 0 || slices.Contains(c.addresses, p.HTTP) })
	l.t.Logf("%d of the last %d checkouts tried %s", len(atNode), len(all), p.ID)
	if 100*len(atNode) >= maxPercent*len(all) {
		l.recordProblem("%d of %d checkouts tried %s, want fewer than %d%%", len(atNode), len(all), p.ID, maxPercent)
	}
}
