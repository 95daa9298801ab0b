package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/router/client"
)

// reserveWithoutRetries reserves single units until during returns, and returns their number. It never retries a
// request, and every request must succeed.
func reserveWithoutRetries(t *testing.T, addr, sku string, during func()) int64 {
	t.Helper()
	var sold atomic.Int64
	over := make(chan struct{})
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			for {
				select {
				case <-over:
					return
				case <-time.After(reservePause):
				}
				// wait_ms allows for a busy machine.
				resp, err := apitest.Call(http.MethodPost, addr, "/v1/reservations", "", map[string]any{"sku": sku, "quantity": 1, "ttl_seconds": 3600, "wait_ms": 20_000})
				if err != nil || resp.Status != http.StatusCreated {
					t.Errorf("a reserve request returned %d %s (error %v), want 201", resp.Status, resp.Body, err)
					return
				}
				sold.Add(1)
			}
		})
	}
	func() {
		defer callers.Wait() // This also runs if during calls t.Fatal.
		defer close(over)
		during()
	}()
	return sold.Load()
}

// reservePause is how long a caller waits after a rejection, or between requests in reserveWithoutRetries.
const reservePause = 10 * time.Millisecond

// reserveWithClient reserves single units with the Go client until during returns, and returns their number. The
// only allowed error is insufficient stock.
func reserveWithClient(t *testing.T, cfg client.Config, sku string, during func(sold *atomic.Int64)) int64 {
	t.Helper()
	cfg.Timeout = clitest.Timeout
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var sold atomic.Int64
	var over atomic.Bool
	var callers sync.WaitGroup
	for i := range 32 {
		callers.Go(func() {
			for n := 0; !over.Load(); n++ {
				_, err := c.Reserve(t.Context(), fmt.Sprintf("%s-%d-%d", sku, i, n), api.ReserveRequest{SKU: sku, Quantity: 1, TTLSeconds: 3600})
				switch {
				case err == nil:
					sold.Add(1)
				case errors.Is(err, client.InsufficientStock):
					time.Sleep(reservePause)
				default:
					t.Errorf("caller %d: Reserve returned %v, want success or insufficient stock", i, err)
					return
				}
			}
		})
	}
	func() {
		defer callers.Wait() // This also runs if during calls t.Fatal.
		defer over.Store(true)
		during(&sold)
	}()
	return sold.Load()
}

// waitForReservations waits until the counter has reached want.
func waitForReservations(t *testing.T, sold *atomic.Int64, want int64) {
	t.Helper()
	await.Eventually(t, "reservations continue", clitest.Timeout, func() error {
		if n := sold.Load(); n < want {
			return fmt.Errorf("%d of %d units are reserved", n, want)
		}
		return nil
	})
}
