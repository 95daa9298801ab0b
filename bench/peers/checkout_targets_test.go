package peers

import (
	"net/netip"

	"github.com/redis/go-redis/v9"
)

// checkoutTarget is a running system on which a driver can make checkouts.
type checkoutTarget struct {
	settings driverSettings      // The addresses and credentials.
	sold     func() (int, error) // It returns the units that the system has sold.
}

func (b *benchmark) stockadeTarget(s *system) checkoutTarget {
	settings := driverSettings{CA: b.certs.file(0, "ca.crt"), Token: s.token, SKU: "demo"}
	for _, addr := range s.StockadeAddrs { // The first node is a follower.
		settings.Nodes = append(settings.Nodes, "https://"+addr)
	}
	return checkoutTarget{settings, func() (int, error) {
		var stock struct{ Committed int }
		err := s.getAdmin(b.Context(), "/v1/skus/demo?consistency=strong", &stock)
		return stock.Committed, err
	}}
}

// prepareConfirmations loads the script for confirmations, and creates its counter.
func (b *benchmark) prepareConfirmations(db *redis.Client) {
	b.must(confirmScript.Load(b.Context(), db).Err())
	b.must(db.Set(b.Context(), "sold", 0, 0).Err())
}

func (b *benchmark) redisTarget(s *system) checkoutTarget {
	db := openRedis(s.Servers).db
	b.Cleanup(func() { _ = db.Close() })
	b.prepareConfirmations(db)

	primary := netip.MustParseAddrPort(s.addr)
	settings := driverSettings{
		CA:            b.certs.file(0, "ca.crt"),
		RedisHost:     primary.Addr().String(),
		RedisPort:     int(primary.Port()),
		ReserveScript: reserveScript.Hash(),
		ConfirmScript: confirmScript.Hash(),
	}
	return checkoutTarget{settings, func() (int, error) { return db.Get(b.Context(), "sold").Int() }}
}
