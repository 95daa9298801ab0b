package peers

import (
	"context"
	"errors"

	"stockade/router/api"
	"stockade/router/client"
)

// stockadeClientPeer is like stockadePeer, but reserves through one Go client with default settings, which all callers
// share. The client batches their requests, so a call whose context ends can stay in a batch that is in flight.
type stockadeClientPeer struct {
	*stockadePeer
	goClient *client.Client
}

func openStockadeClient(ctx context.Context, s *Servers) (Peer, error) {
	goClient, err := client.New(client.Config{Nodes: s.StockadeAddrs})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, goClient.Close)
	return &stockadeClientPeer{stockadePeer: newStockadePeer(ctx, s), goClient: goClient}, nil
}

// Reserve implements Peer. It uses the same keys and references as stockadePeer.
func (p *stockadeClientPeer) Reserve(ctx context.Context, order string) (Outcome, error) {
	sku := p.sku()
	_, err := p.goClient.Reserve(ctx, sku+":"+order, api.ReserveRequest{SKU: sku, Quantity: 1, Reference: order})
	if errors.Is(err, client.InsufficientStock) {
		return SoldOut, nil
	}
	return Sold, err
}

// connect opens a connection of the client.
func (p *stockadeClientPeer) connect(ctx context.Context) error {
	_, err := p.goClient.Availability(ctx, p.sku())
	return err
}
