package peers

import (
	"context"
	"errors"
)

// Outcome is the result of a request that got a response.
type Outcome uint8

// These constants are the outcomes. A request that gets no response returns an error instead.
const (
	Sold Outcome = iota
	SoldOut
	Busy // temporarily rejected because of contention
)

// Peer is one way to reserve units. Its methods are safe for concurrent use.
type Peer interface {
	// ResetStock starts a new sale with the given number of units.
	ResetStock(ctx context.Context, units int) error
	// Reserve reserves one unit for an order. A client that does not know the outcome may send the same order
	// again. A peer that cannot recognize the retry then reserves a second unit.
	Reserve(ctx context.Context, order string) (Outcome, error)
	// ReadState returns the available units and the stored orders.
	ReadState(ctx context.Context) (StockState, error)
}

// StockState is the content of a peer's storage after a sale.
type StockState struct {
	Available int            // The available units.
	Orders    map[string]int // The units of each order. It is nil if the peer stores no orders.
}

// Kind describes a peer and the servers that it needs.
type Kind struct {
	Name    string
	About   string // one sentence
	open    func(ctx context.Context, s *Servers) (Peer, error)
	servers serverSet
}

// Kinds returns all peers, in the order in which the results list them.
func Kinds() []Kind {
	return []Kind{
		{"pg-update", "PostgreSQL: conditional UPDATE of one row, with no order row", openPGUpdate, postgres},
		{"pg-order", "PostgreSQL: conditional UPDATE and an order row with a unique key, in one statement", openPGOrder, postgres},
		{"pg-for-update", "PostgreSQL: SELECT … FOR UPDATE, UPDATE, INSERT in one transaction", openPGForUpdate, postgres},
		{"pg-skip-locked", "PostgreSQL: a row for each unit, taken with FOR UPDATE SKIP LOCKED", openPGSkipLocked, postgres},
		{"pg-skip-locked-standby", "like pg-skip-locked, with a synchronous standby", openPGSkipLocked, postgres | replicated},
		{"pg-cleanup", "PostgreSQL: like pg-order, with a job that releases expired reservations", openPGCleanUp, postgres},
		{"redis-decr", "Redis: DECR, and INCR if the result is negative", openRedisDecr, redisServer},
		{"redis-lua", "Redis: a Lua script with an idempotency key and an expiring reservation", openRedisLua, redisServer},
		{"redis-lua-wait", "like redis-lua, with two replicas that fsync, and WAIT for one of them", openRedisLuaWait, redisServer | replicated},
		{"redis-setnx", "Redis: SET NX of a flag for the order, then DECR", openRedisSetNX, redisServer},
		{"redis-lock", "Redis: a lock (SET NX PX) around GET and SET", openRedisLock, redisServer},
		{"queue", "a Redis stream with one consumer that writes to PostgreSQL", openQueue, postgres | redisServer},
		{"etcd-txn", "etcd: a transaction that compares the count and writes it with the order", openEtcd, etcd},
		{"etcd-txn-three", "like etcd-txn, with three members", openEtcd, etcd | replicated},
		{"stockade", "Stockade: three nodes with default settings, one HTTP request with an idempotency key", openStockade, stockadeCluster},
	}
}

// errUnexpectedResponse means that a server sent a response that the peer cannot interpret.
var errUnexpectedResponse = errors.New("unexpected response from the server")
