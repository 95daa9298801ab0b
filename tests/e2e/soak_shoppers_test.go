package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testseed"
	"stockade/router/api"
	"stockade/router/client"
)

const (
	soakShopperCount = 16
	soakShopperPause = 100 * time.Millisecond
	soakSKUs         = 20
	soakStock        = 2_000
)

// soakShoppers is the steady load of the soak. It covers what a crowd omits: returns, extensions, cancellations and
// expiry.
type soakShoppers struct {
	cluster  *secureCluster
	client   *client.Client
	random   *rand.Rand
	reserved atomic.Int64
	rejected atomic.Int64
}

// newSoakShoppers creates the SKUs. The first one has so few units that many requests are rejected or must wait.
func newSoakShoppers(t *testing.T, cluster *secureCluster) *soakShoppers {
	t.Helper()
	for i := range soakSKUs {
		units := soakStock
		if i == 0 {
			units = soakShopperCount
		}
		cluster.administer(t, http.MethodPut, "/v1/skus/"+soakSKU(i), map[string]any{"on_hand": units})
	}
	// The shop's token has a rate limit. The timeout outlasts a crowd.
	shop, err := client.New(client.Config{Nodes: cluster.dataURLs(), TLS: cluster.tls, Token: cluster.staffToken, Timeout: clitest.Timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(shop.Close)
	return &soakShoppers{cluster: cluster, client: shop, random: testseed.Rand(t)}
}

func soakSKU(i int) string { return fmt.Sprintf("soak-%d", i) }

func (s *soakShoppers) start() *loadRun {
	return startLoad(fromCallers(soakShopperCount, soakShopperPause), s.visit)
}

// visit creates one reservation, takes it through one of its possible courses, and reads it.
func (s *soakShoppers) visit(number int) error {
	ctx := context.Background()
	sku := number % soakSKUs
	request := api.ReserveRequest{SKU: soakSKU(sku), Quantity: 1 + s.random.Int64N(3), TTLSeconds: 3 + s.random.Int64N(6)}
	if sku == 0 {
		request.WaitMS = 20
	}
	reservation, err := s.client.Reserve(ctx, fmt.Sprint("soak-", number), request)
	if errors.Is(err, client.InsufficientStock) {
		s.rejected.Add(1)
		return nil
	}
	if err != nil {
		return err
	}
	s.reserved.Add(1)
	err = s.finish(ctx, reservation.ID)
	if errors.Is(err, client.ReservationExpired) && time.Now().After(reservation.ExpiresAt.Time()) {
		return nil // A crowd or a paused node delayed the shopper for longer than the TTL.
	}
	if err != nil {
		return err
	}
	_, err = s.client.Reservation(ctx, reservation.ID)
	return err
}

// finish confirms and returns a reservation, extends and cancels it, or leaves it to expire.
func (s *soakShoppers) finish(ctx context.Context, id string) (err error) {
	switch s.random.IntN(3) {
	case 0:
		if _, err = s.client.Confirm(ctx, id); err == nil {
			_, err = s.client.Return(ctx, "", id)
		}
	case 1:
		if _, err = s.client.Extend(ctx, id, 10*time.Second); err == nil {
			_, err = s.client.Cancel(ctx, id)
		}
	}
	return err
}

// verify checks that every unit becomes available again after the load has stopped.
func (s *soakShoppers) verify(t *testing.T) {
	t.Helper()
	t.Logf("the steady load had %d reservations and %d rejections", s.reserved.Load(), s.rejected.Load())
	if s.reserved.Load() == 0 || s.rejected.Load() == 0 {
		t.Error("want at least one reservation and one rejection")
	}
	for i := range soakSKUs {
		var got api.Audit
		err := await.Poll(clitest.Timeout, func() error {
			if err := s.cluster.get(adminPort, "/v1/skus/"+soakSKU(i)+"/audit", &got); err != nil {
				return err
			}
			if !got.Balanced || got.Available != got.OnHand || got.Reserved != 0 || got.Committed != 0 {
				return fmt.Errorf("the stock reconciliation is %+v", got)
			}
			return nil
		})
		if err != nil {
			t.Errorf("want all units of %s to be available again: %v", soakSKU(i), err)
			return
		}
	}
}
