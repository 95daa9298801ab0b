package peers

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// redisBase implements what all Redis peers share.
type redisBase struct {
	db *redis.Client
}

// redisMaxConns limits the connections of a peer. It equals the largest number of callers in any run.
const redisMaxConns = 256

func openRedis(s *Servers) *redisBase {
	return &redisBase{redis.NewClient(&redis.Options{
		Addr:                  s.RedisAddr,
		TLSConfig:             s.clientTLS(),
		PoolSize:              redisMaxConns,
		MaxRetries:            -1,
		ContextTimeoutEnabled: true,
	})}
}

// ResetStock implements Peer.
func (p *redisBase) ResetStock(ctx context.Context, units int) error {
	if err := p.db.FlushAll(ctx).Err(); err != nil {
		return err
	}
	return p.db.Set(ctx, "stock", units, 0).Err()
}

// ReadState implements Peer. Each order is stored as one Redis key.
func (p *redisBase) ReadState(ctx context.Context) (c StockState, err error) {
	text, err := p.db.Get(ctx, "stock").Result()
	if err != nil {
		return c, err
	}
	c.Available, err = parseCount(text)
	if err != nil {
		return c, err
	}
	c.Orders = make(map[string]int)
	keys := p.db.Scan(ctx, 0, "order:*", 1000).Iterator()
	for keys.Next(ctx) {
		c.Orders[keys.Val()[len("order:"):]]++
	}
	return c, keys.Err()
}

// redisDecr decrements the stock, and increments it again if the result is negative.
type redisDecr struct{ *redisBase }

func openRedisDecr(_ context.Context, s *Servers) (Peer, error) { return &redisDecr{openRedis(s)}, nil }

// Reserve implements Peer. It writes the order afterwards, as shops do.
func (p *redisDecr) Reserve(ctx context.Context, order string) (Outcome, error) {
	available, err := p.db.Decr(ctx, "stock").Result()
	if err != nil {
		return 0, err
	}
	if available < 0 {
		return SoldOut, p.db.Incr(ctx, "stock").Err()
	}
	return Sold, p.db.Set(ctx, "order:"+order, 1, 0).Err()
}

// redisLua reserves atomically with one Lua script.
type redisLua struct {
	*redisBase
	replicas int // The number of replicas that must acknowledge a write.
}

func openRedisLua(ctx context.Context, s *Servers) (Peer, error) {
	p := &redisLua{redisBase: openRedis(s)}
	return p, reserveScript.Load(ctx, p.db).Err()
}

func openRedisLuaWait(ctx context.Context, s *Servers) (Peer, error) {
	p := &redisLua{redisBase: openRedis(s), replicas: 1}
	return p, reserveScript.Load(ctx, p.db).Err()
}

// reserveScript reserves a unit for an order and returns 1. It returns -1 if the SKU is sold out, and 0 if the
// order already has its unit. Reservations are in a sorted set by expiry time, and each call releases some that
// have expired.
var reserveScript = redis.NewScript(`
local now = tonumber(ARGV[2])
for _, key in ipairs(redis.call('ZRANGEBYSCORE', 'holds', '-inf', now, 'LIMIT', 0, 10)) do
  redis.call('ZREM', 'holds', key)
  redis.call('DEL', 'order:' .. key)
  redis.call('INCR', 'stock')
end
if redis.call('EXISTS', 'order:' .. ARGV[1]) == 1 then return 0 end
if tonumber(redis.call('GET', 'stock')) < 1 then return -1 end
redis.call('DECR', 'stock')
redis.call('SET', 'order:' .. ARGV[1], 1)
redis.call('ZADD', 'holds', now + 600000, ARGV[1])
return 1`)

// confirmScript sells the unit that reserveScript reserved for an order, and returns 1. It returns -1 if the order has
// no unit, and 0 if the order is already confirmed.
var confirmScript = redis.NewScript(`
if redis.call('ZREM', 'holds', ARGV[1]) == 0 then
  return redis.call('EXISTS', 'order:' .. ARGV[1]) - 1
end
redis.call('INCR', 'sold')
return 1`)

// Reserve implements Peer. A retry of an order that already has its unit also waits for the replicas, because the
// first attempt may have been killed before its own WAIT.
func (p *redisLua) Reserve(ctx context.Context, order string) (Outcome, error) {
	pipe := p.db.Pipeline() // WAIT covers earlier writes on the same connection
	unit := reserveScript.EvalSha(ctx, pipe, nil, order, time.Now().UnixMilli())
	if p.replicas > 0 {
		pipe.Do(ctx, "WAIT", p.replicas, 0)
	}
	if _, err := pipe.Exec(ctx); err != nil {
		return 0, err
	}
	if n, err := unit.Int(); err != nil || n < 0 {
		return SoldOut, err
	}
	return Sold, nil
}

// redisSetNX marks the order with SET NX, and then decrements the stock.
type redisSetNX struct{ *redisBase }

func openRedisSetNX(_ context.Context, s *Servers) (Peer, error) {
	return &redisSetNX{openRedis(s)}, nil
}

// Reserve implements Peer.
func (p *redisSetNX) Reserve(ctx context.Context, order string) (Outcome, error) {
	first, err := p.db.SetNX(ctx, "order:"+order, 1, 0).Result()
	if err != nil || !first {
		return Sold, err
	}
	available, err := p.db.Decr(ctx, "stock").Result()
	if err != nil {
		return 0, err
	}
	if available < 0 {
		return SoldOut, errors.Join(p.db.Incr(ctx, "stock").Err(), p.db.Del(ctx, "order:"+order).Err())
	}
	return Sold, nil
}

// redisLock reads and writes the stock while it holds a lock in Redis.
type redisLock struct{ *redisBase }

func openRedisLock(_ context.Context, s *Servers) (Peer, error) { return &redisLock{openRedis(s)}, nil }

const (
	lockTTL        = 500 * time.Millisecond
	lockMaxRetries = 200
)

// unlockScript releases the lock if the caller still owns it.
var unlockScript = redis.NewScript(`if redis.call('GET', 'lock') == ARGV[1] then return redis.call('DEL', 'lock') end return 0`)

// Reserve implements Peer.
func (p *redisLock) Reserve(ctx context.Context, order string) (Outcome, error) {
	token := fmt.Sprint(rand.Uint64())
	for try := 0; ; try++ {
		got, err := p.db.SetNX(ctx, "lock", token, lockTTL).Result()
		if err != nil {
			return 0, err
		}
		if got {
			break
		}
		if try == lockMaxRetries {
			return Busy, nil
		}
		select {
		case <-time.After(rand.N(5 * time.Millisecond)):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	o, err := p.reserveWhileLocked(ctx, order)
	return o, errors.Join(err, unlockScript.Run(ctx, p.db, nil, token).Err())
}

func (p *redisLock) reserveWhileLocked(ctx context.Context, order string) (Outcome, error) {
	if n, err := p.db.Exists(ctx, "order:"+order).Result(); err != nil || n > 0 {
		return Sold, err
	}
	text, err := p.db.Get(ctx, "stock").Result()
	if err != nil {
		return 0, err
	}
	available, err := parseCount(text)
	if err != nil || available < 1 {
		return SoldOut, err
	}
	if err := p.db.Set(ctx, "stock", available-1, 0).Err(); err != nil {
		return 0, err
	}
	return Sold, p.db.Set(ctx, "order:"+order, 1, 0).Err()
}

// queuePeer adds orders to a Redis stream, from which a single consumer writes them to PostgreSQL.
type queuePeer struct {
	*redisBase
	store *pgBase
	once  sync.Once
	ctx   context.Context
}

func openQueue(ctx context.Context, s *Servers) (Peer, error) {
	store, err := openPG(ctx, s)
	return &queuePeer{redisBase: openRedis(s), store: store, ctx: ctx}, err
}

// ResetStock implements Peer.
func (p *queuePeer) ResetStock(ctx context.Context, units int) error {
	return errors.Join(p.redisBase.ResetStock(ctx, 0), p.store.ResetStock(ctx, units))
}

// ReadState implements Peer.
func (p *queuePeer) ReadState(ctx context.Context) (StockState, error) { return p.store.ReadState(ctx) }

// queueBatchSize is the maximum number of orders that the consumer writes in one transaction.
const queueBatchSize = 256

// Reserve implements Peer. It adds the order to the stream, and waits for the response on a Redis list for that
// order.
func (p *queuePeer) Reserve(ctx context.Context, order string) (Outcome, error) {
	p.once.Do(func() { go p.consume() })
	if err := p.db.XAdd(ctx, &redis.XAddArgs{Stream: "queue", Values: []string{"order", order}}).Err(); err != nil {
		return 0, err
	}
	got, err := p.db.BLPop(ctx, 5*time.Second, "answer:"+order).Result()
	switch {
	case errors.Is(err, redis.Nil):
		return Busy, nil
	case err != nil:
		return 0, err
	case len(got) == 2 && got[1] == "sold":
		return Sold, nil
	}
	return SoldOut, nil
}

// consume processes the stream in order until the peer is closed.
func (p *queuePeer) consume() {
	for last := "0"; p.ctx.Err() == nil; {
		args := &redis.XReadArgs{Streams: []string{"queue", last}, Count: queueBatchSize, Block: time.Second}
		got, err := p.db.XRead(p.ctx, args).Result()
		if err != nil || len(got) == 0 {
			continue // the stream is empty or does not exist yet
		}
		for {
			if responses, err := p.writeOrders(got[0].Messages); err == nil {
				p.sendResponses(responses)
				break
			} else if p.ctx.Err() != nil {
				return
			}
		}
		last = got[0].Messages[len(got[0].Messages)-1].ID
	}
}

// writeOrders writes a batch of orders in one transaction, and returns the response to each order.
func (p *queuePeer) writeOrders(messages []redis.XMessage) (map[string]string, error) {
	responses := make(map[string]string)
	tx, err := p.store.db.Begin(p.ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = tx.Rollback(p.ctx) }() // does nothing after a commit
	for _, m := range messages {
		order := fmt.Sprint(m.Values["order"])
		tag, err := tx.Exec(p.ctx, `
WITH new AS (INSERT INTO orders (key, status, expires) SELECT $1, 'held', now() + interval '10 minutes'
  WHERE (SELECT available FROM stock WHERE sku = 's') >= 1 ON CONFLICT DO NOTHING RETURNING 1)
UPDATE stock SET available = available - 1 WHERE sku = 's' AND EXISTS (SELECT 1 FROM new)`, order)
		if err != nil {
			return nil, err
		}
		responses[order] = "sold"
		if tag.RowsAffected() > 0 {
			continue
		}
		var n int
		if err := tx.QueryRow(p.ctx, `SELECT count(*) FROM orders WHERE key = $1`, order).Scan(&n); err != nil {
			return nil, err
		}
		if n == 0 {
			responses[order] = "sold out"
		}
	}
	return responses, tx.Commit(p.ctx)
}

// sendResponses sends the responses to the waiting clients. A response that is not read expires after a minute.
func (p *queuePeer) sendResponses(responses map[string]string) {
	_, _ = p.db.Pipelined(p.ctx, func(pipe redis.Pipeliner) error { // A client that gets no response retries.
		for order, response := range responses {
			pipe.RPush(p.ctx, "answer:"+order, response)
			pipe.Expire(p.ctx, "answer:"+order, time.Minute)
		}
		return nil
	})
}
