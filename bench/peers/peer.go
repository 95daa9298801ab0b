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
	Orders    map[string]int // The units of each order.
}

// Kind describes a peer and the servers that it needs.
type Kind struct {
	Name    string
	About   string // The name of the pattern on the performance page.
	open    func(ctx context.Context, s *Servers) (Peer, error)
	servers serverSet
}

// Kinds returns all peers, in the order in which the results list them.
func Kinds() []Kind {
	return []Kind{
		{"stockade", "Stockade: plain HTTP", openStockade, stockadeCluster | replicated},
		{"stockade-go", "Stockade: the Go client", openStockadeClient, stockadeCluster | replicated},
		{"pg-order", "PostgreSQL: conditional `UPDATE` and an order row", openPGOrder, postgres},
		{"pg-skip-locked", "PostgreSQL: one row per unit, with `SKIP LOCKED`", openPGSkipLocked, postgres | replicated},
		{"redis-decr", "Redis: `DECR`, and `INCR` if the result is negative", openRedisDecr, redisServer},
		{"redis-setnx", "Redis: `SET NX` of a flag for the order, then `DECR`", openRedisSetNX, redisServer},
		{"redis-lua", "Redis: Lua script", openRedisLua, redisServer},
		{"redis-lua-wait", "Redis: Lua script and `WAIT 1`", openRedisLuaWait, redisServer | replicated},
	}
}

// errUnexpectedResponse means that a server sent a response that the peer cannot interpret.
var errUnexpectedResponse = errors.New("unexpected response from the server")
