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

// reserveWithoutRetries reserves single units until meanwhile returns, and gives how many. No request is sent
// twice, and none may fail.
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
				resp, err := apitest.Call(http.MethodPost, addr, "/v1/reservations", "", map[string]any{"sku": sku, "quantity": 1, "ttl_seconds": 3600, "wait_ms": 20_000}) // for a busy machine
				if err != nil || resp.Status != http.StatusCreated {
					t.Errorf("a reservation: %d %s, %v", resp.Status, resp.Body, err)
					return
				}
				sold.Add(1)
			}
		})
	}
	func() {
		defer callers.Wait() // also when the test ends in it
		defer close(over)
		during()
	}()
	return sold.Load()
}

// reservePause is what a caller who was refused waits.
const reservePause = 10 * time.Millisecond

// reserveWithClient reserves single units through a Go client until meanwhile returns, and gives how
// many it got. No call may fail, but for lack of stock.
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
					<-time.After(reservePause)
				default:
					t.Errorf("caller %d: %v", i, err)
					return
				}
			}
		})
	}
	func() {
		defer callers.Wait() // also when the test ends in it
		defer over.Store(true)
		during(&sold)
	}()
	return sold.Load()
}

// waitForReservations waits until so many were sold.
func waitForReservations(t *testing.T, sold *atomic.Int64, want int64) {
	t.Helper()
	await.Eventually(t, "sales go on", clitest.Timeout, func() error {
		if n := sold.Load(); n < want {
			return fmt.Errorf("%d of %d are sold", n, want)
		}
		return nil
	})
}
