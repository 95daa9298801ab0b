package peers

import (
	"context"
	"math/rand/v2"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// etcdTxn reserves with an etcd transaction, which checks that the stock is unchanged and then writes the stock and
// the order.
type etcdTxn struct {
	db *clientv3.Client
}

func openEtcd(_ context.Context, s *Servers) (Peer, error) {
	db, err := clientv3.New(clientv3.Config{Endpoints: s.EtcdURLs, DialTimeout: startTimeout, Logger: zap.NewNop()})
	if err != nil {
		return nil, err
	}
	return &etcdTxn{db}, nil
}

// ResetStock implements Peer.
func (p *etcdTxn) ResetStock(ctx context.Context, units int) error {
	if _, err := p.db.Delete(ctx, "", clientv3.WithPrefix()); err != nil {
		return err
	}
	_, err := p.db.Put(ctx, "stock", strconv.Itoa(units))
	return err
}

// etcdMaxAttempts limits the attempts of a transaction that conflicts with others.
const etcdMaxAttempts = 500

// Reserve implements Peer.
func (p *etcdTxn) Reserve(ctx context.Context, order string) (Outcome, error) {
	key := "order:" + order
	for range etcdMaxAttempts {
		got, err := p.db.Get(ctx, "stock")
		if err != nil {
			return 0, err
		}
		if len(got.Kvs) != 1 {
			return 0, errUnexpectedResponse
		}
		available, err := parseCount(string(got.Kvs[0].Value))
		if err != nil {
			return 0, err
		}
		if available < 1 {
			return p.outcomeWhenOutOfStock(ctx, key)
		}
		stockUnchanged := clientv3.Compare(clientv3.ModRevision("stock"), "=", got.Kvs[0].ModRevision)
		orderIsNew := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
		res, err := p.db.Txn(ctx).
			If(stockUnchanged, orderIsNew).
			Then(clientv3.OpPut("stock", strconv.Itoa(available-1)), clientv3.OpPut(key, "1")).
			Else(clientv3.OpGet(key)).Commit()
		switch {
		case err != nil:
			return 0, err
		case res.Succeeded, len(res.Responses[0].GetResponseRange().Kvs) > 0:
			return Sold, nil
		}
		select {
		case <-time.After(rand.N(2 * time.Millisecond)):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	return Busy, nil
}

// outcomeWhenOutOfStock returns Sold if an earlier attempt has already reserved a unit for the order, and SoldOut
// otherwise.
func (p *etcdTxn) outcomeWhenOutOfStock(ctx context.Context, key string) (Outcome, error) {
	got, err := p.db.Get(ctx, key)
	if err != nil || len(got.Kvs) > 0 {
		return Sold, err
	}
	return SoldOut, nil
}

// ReadState implements Peer.
func (p *etcdTxn) ReadState(ctx context.Context) (c StockState, err error) {
	got, err := p.db.Get(ctx, "stock")
	if err != nil || len(got.Kvs) != 1 {
		return c, err
	}
	c.Available, err = parseCount(string(got.Kvs[0].Value))
	if err != nil {
		return c, err
	}
	orders, err := p.db.Get(ctx, "order:", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return c, err
	}
	c.Orders = make(map[string]int)
	for _, kv := range orders.Kvs {
		c.Orders[string(kv.Key)[len("order:"):]]++
	}
	return c, nil
}
