package peers

import (
	"context"
	"errors"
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
	c.Available, err = p.db.Get(ctx, "stock").Int()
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
