package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"stockade/router/api"
	"stockade/router/client"
)

const (
	// CrowdClients is the number of Go clients that a crowd shares.
	CrowdClients = 8
	// maxBacklogPerOperation limits the generator's memory, because each call in progress needs a goroutine. Each
	// operation has its own limit, so that a backlog of reads does not keep reservations from the cluster.
	maxBacklogPerOperation = 100_000
)

// clientPool is an application whose servers each have one Go client with default settings.
type clientPool struct {
	clients   []*client.Client
	callCount atomic.Uint64 // It selects the next client.
	backlog   [operationCount]atomic.Int64
}

func newClientPool(cfg *Config, size int) (*clientPool, error) {
	p := new(clientPool)
	for range size {
		c, err := client.New(cfg.clientConfig())
		if err != nil {
			p.close()
			return nil, err
		}
		p.clients = append(p.clients, c)
	}
	return p, nil
}

func (p *clientPool) close() {
	for _, c := range p.clients {
		c.Close()
	}
}

// checkTarget returns an error if the target or the token cannot make reservations. It reserves a SKU that does not exist.
func (p *clientPool) checkTarget(ctx context.Context, absentSKU string) error {
	_, err := p.clients[0].Reserve(ctx, "", api.ReserveRequest{SKU: absentSKU, Quantity: 1})
	if err == nil || errors.Is(err, client.SKUNotFound) {
		return nil
	}
	if cause := causeOfError(err); cause.isFromProxy() {
		return fmt.Errorf("cannot make reservations: the target returned %v, which is not a response of Stockade: "+
			"check that --target is a data port, or a load balancer that can reach the data ports", cause)
	}
	return fmt.Errorf("cannot make reservations (check --target and --token): %w", err)
}

func (p *clientPool) acquire() sendFunc { return p.send }

func (p *clientPool) tryAcquire(op operation) sendFunc {
	backlog := &p.backlog[op]
	if backlog.Add(1) > maxBacklogPerOperation {
		backlog.Add(-1)
		return nil
	}
	return func(k call) callResult {
		defer backlog.Add(-1)
		return p.send(k)
	}
}

func (p *clientPool) send(k call) callResult {
	c := p.clients[p.callCount.Add(1)%uint64(len(p.clients))]
	ctx := context.Background() // The client's default timeout applies.
	var err error
	switch k.op {
	case opAvailability:
		_, err = c.Availability(ctx, k.sku)
	case opAdmission:
		_, err = c.Admission(ctx, k.sku)
	case opToken:
		_, err = c.PurchaseToken(ctx, k.sku, k.buyer)
	case opConfirm, opShopperConfirm:
		_, err = c.Confirm(ctx, k.reservationID)
	case opTurn:
		return askForTurn(ctx, c, k)
	default:
		return reserveForBuyer(ctx, c, k)
	}
	return resultOfError(err)
}

func askForTurn(ctx context.Context, c *client.Client, k call) callResult {
	availability, err := c.AvailabilityFor(ctx, k.sku, k.buyer)
	if err != nil {
		return resultOfError(err)
	}
	return callResult{outcome: Accepted, untilTurn: timeUntilTurn(availability)}
}

func reserveForBuyer(ctx context.Context, c *client.Client, k call) callResult {
	reservation, err := c.Reserve(ctx, k.buyer, api.ReserveRequest{
		SKU:        k.sku,
		Quantity:   1,
		BuyerID:    k.buyer,
		WaitMS:     k.wait.Milliseconds(),
		TTLSeconds: int64(k.ttl / time.Second),
	})
	if err != nil {
		return resultOfError(err)
	}
	return callResult{outcome: Accepted, reservationID: reservation.ID}
}

// resultOfError classifies the error of a Go client, which may be nil. Only a conflict counts as a rejection, because
// errors such as an invalid API token are of no use to a buyer.
func resultOfError(err error) callResult {
	if err == nil {
		return callResult{outcome: Accepted}
	}
	result := callResult{outcome: outcomeOfError(err), cause: causeOfError(err)}
	if e, ok := errors.AsType[*client.Error](err); ok && e.Final && e.Problem.Status != http.StatusConflict {
		result.outcome = NotExecuted
	}
	return result
}
