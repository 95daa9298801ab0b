package peers

import (
	"context"
	"errors"
)

// Outcome is the answer to a client.
type Outcome uint8

// The outcomes of an answered request. Without an answer there is an error.
const (
	Sold Outcome = iota
	SoldOut
	Busy // refused for now, because of concurrent requests
)

// Peer is one way to reserve units. Its methods are safe for concurrent use.
type Peer interface {
	// Stock starts again with the given number of units.
	Stock(ctx context.Context, units int) error
	// Reserve takes a unit for an order. A client that does not know the outcome
	// may send the same order again; a peer that can't recognize it takes
	// another unit.
	Reserve(ctx context.Context, order string) (Outcome, error)
	// Count returns the final state.
	Count(ctx context.Context) (Count, error)
}

// Count is the state of a peer's storage after a sale, in units.
type Count struct {
	Left   int            // for sale
	Orders map[string]int // units by order; nil if the peer does not know them
}

// Kind is a peer with the servers that it needs.
type Kind struct {
	Name  string
	About string // one sentence
	open  func(ctx context.Context, s *Servers) (Peer, error)
	needs server
}

// Kinds lists all peers in the order of the table.
func Kinds() []Kind {
	return []Kind{
		{"pg-update", "PostgreSQL: conditional UPDATE of one row, with no order row", openUpdate, postgres},
		{"pg-order", "PostgreSQL: conditional UPDATE and an order row with a unique key, in one statement", openOrder, postgres},
		{"pg-for-update", "PostgreSQL: SELECT … FOR UPDATE, UPDATE, INSERT in one transaction", openForUpdate, postgres},
		{"pg-skip-locked", "PostgreSQL: a row for each unit, taken with FOR UPDATE SKIP LOCKED", openSkipLocked, postgres},
		{"pg-skip-locked-standby", "like pg-skip-locked, with a synchronous standby", openSkipLocked, postgres | replicated},
		{"pg-cleanup", "PostgreSQL: like pg-order, with a job that releases expired reservations", openCleanUp, postgres},
		{"redis-decr", "Redis: DECR, and INCR if the result is negative", openDecr, redisServer},
		{"redis-lua", "Redis: a Lua script with an idempotency key and an expiring reservation", openLua, redisServer},
		{"redis-lua-wait", "like redis-lua, with two replicas that fsync, and WAIT for one of them", openLuaWait, redisServer | replicated},
		{"redis-setnx", "Redis: SET NX of a flag for the order, then DECR", openSetNX, redisServer},
		{"redis-lock", "Redis: a lock (SET NX PX) around GET and SET", openLock, redisServer},
		{"queue", "a Redis stream with one consumer that writes to PostgreSQL", openQueue, postgres | redisServer},
		{"etcd-txn", "etcd: a transaction that compares the count and writes it with the order", openEtcd, etcd},
		{"etcd-txn-three", "like etcd-txn, with three members", openEtcd, etcd | replicated},
		{"stockade", "Stockade: three nodes with default settings, one HTTP request with an idempotency key", openStockade, stockadeCluster},
	}
}

// errAnswer is an unexpected answer.
var errAnswer = errors.New("unexpected response from the server")
