package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// crowdBuyers are the buyers of a crowd. The empty ID is a guest.
var crowdBuyers = []string{"", "amy", "ben", "cyd", "dan", "eve", "fay", "gus", "hal"}

// purchase is one unit that a buyer has reserved and paid for.
type purchase struct {
	ID        string    `json:"id"`
	BuyerID   string    `json:"buyer_id"`
	CreatedAt time.Time `json:"created_at"`
}

// crowd keeps trying to buy some SKUs. In each round, every buyer asks for one unit of each SKU.
type crowd struct {
	b *browser

	mu        sync.Mutex
	rounds    int
	purchases []purchase
}

// startCrowd starts a crowd, which stops when the current step ends.
func (b *browser) startCrowd(skus ...string) *crowd {
	c := &crowd{b: b}
	t := b.t
	var calling sync.WaitGroup
	calling.Go(func() {
		for t.Context().Err() == nil {
			if err := c.runRound(t.Context(), skus); err != nil && t.Context().Err() == nil {
				t.Errorf("a buyer's request failed: %v", err)
				return
			}
			time.Sleep(pollInterval)
		}
	})
	t.Cleanup(calling.Wait)
	return c
}

func (c *crowd) runRound(ctx context.Context, skus []string) error {
	for _, buyer := range crowdBuyers {
		for _, sku := range skus {
			if err := c.tryToBuy(ctx, buyer, sku); err != nil {
				return err
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rounds++
	return nil
}

func (c *crowd) tryToBuy(ctx context.Context, buyer, sku string) error {
	cart := fmt.Sprintf(`{"sku":%q,"quantity":1,"buyer_id":%q}`, sku, buyer)
	if buyer == "" {
		cart = fmt.Sprintf(`{"sku":%q,"quantity":1}`, sku)
	}
	var p purchase
	if isReserved, err := c.post(ctx, "/v1/reservations", cart, &p); !isReserved {
		return err
	}
	c.mu.Lock()
	c.purchases = append(c.purchases, p)
	c.mu.Unlock()
	_, err := c.post(ctx, "/v1/reservations/"+p.ID+"/confirm", "{}", new(purchase))
	return err
}

// post reports whether a request has succeeded. A rejection is no error.
func (c *crowd) post(ctx context.Context, path, body string, into *purchase) (bool, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.b.dataURL+path, strings.NewReader(body))
	if err != nil {
		return false, err
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("X-Timeout-Ms", requestTimeoutMs)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	err = json.NewDecoder(resp.Body).Decode(into)
	return err == nil && resp.StatusCode/100 == 2, err
}

func (c *crowd) state() (rounds int, purchases []purchase) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rounds, slices.Clone(c.purchases)
}

// expectBought waits until the crowd has bought a total of units, and checks that a further whole round buys no more.
func (c *crowd) expectBought(want int) []purchase {
	c.b.t.Helper()
	deadline := time.After(waitTimeout)
	for lastRound := 0; ; {
		rounds, purchases := c.state()
		switch {
		case len(purchases) > want:
			c.b.t.Fatalf("the buyers have bought %d units, want %d", len(purchases), want)
		case len(purchases) < want:
		case lastRound == 0:
			lastRound = rounds + 2 // The current round may be almost over.
		case rounds >= lastRound:
			return purchases
		}
		select {
		case <-time.After(pollInterval):
		case <-deadline:
			c.b.t.Fatalf("timed out after the buyers bought %d units in %d rounds, want %d units", len(purchases), rounds, want)
		}
	}
}
