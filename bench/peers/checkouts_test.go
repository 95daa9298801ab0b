package peers

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// callerCounts lists the numbers of concurrent callers with which the client libraries are measured.
var callerCounts = []int{1, 64, 512}

// compareClients compares checkouts through Stockade's client libraries and through the Redis libraries. It records
// the ratios, and prints the other figures as a table of its own.
func (b *benchmark) compareClients() {
	b.output("go", "build", "-o", b.goDriver(), "./drivers/go")
	var versions []string
	var table strings.Builder
	for _, l := range languages {
		b.subtest(l.id, withEachDelays(func(b *benchmark) {
			versions = append(versions, l.versions(b))
			for _, callers := range callerCounts {
				b.subtest(fmt.Sprintf("callers=%d,%s", callers, b.delays), func(b *benchmark) {
					ours, peers := b.measureClients(l, callers)
					if b.Failed() {
						return
					}
					for _, c := range ours {
						b.recordClientRatios(l, callers, c, peers)
					}
					for _, c := range slices.Concat(ours, peers) {
						fmt.Fprintf(&table, "| %s | %s | %d | %s | %s | %s | %s | %s | %d |\n",
							b.delays, l.name, callers, c.name, c.rates, c.p50s, c.p99s, c.memory, c.failures)
					}
				})
			}
		}))
	}
	fmt.Printf("\n%s\n\n", strings.Join(slices.Compact(versions), "; "))
	fmt.Println("| delays | language | callers | client | checkouts/s | p50 latency, ms | p99 latency, ms | client memory, MiB | failures |")
	fmt.Println("|---|---|---|---|---|---|---|---|---|")
	fmt.Println(table.String())
}

// checkoutServers are the servers that one process of each configuration uses.
type checkoutServers struct {
	settings     driverSettings // The addresses and credentials.
	stockadeSold func() (int, error)
	redisSold    func() (int, error)
}

// startCheckoutServers starts Stockade and Redis with TLS.
func (b *benchmark) startCheckoutServers() (servers checkoutServers, stop func()) {
	ours, peer := b.stockadeSystem(b.builds[0], withTLS), b.peerSystem("Redis", withTLS)
	stop = b.startAll(ours, peer)
	db := openRedis(peer.Servers).db
	b.Cleanup(func() { db.Close() })
	b.must(confirmScript.Load(b.Context(), db).Err())
	b.must(db.Set(b.Context(), "sold", 0, 0).Err())

	primary := netip.MustParseAddrPort(peer.addr)
	servers.settings = driverSettings{
		CA:            b.certs.file(0, "ca.crt"),
		Token:         ours.token,
		SKU:           "demo",
		RedisHost:     primary.Addr().String(),
		RedisPort:     int(primary.Port()),
		ReserveScript: reserveScript.Hash(),
		ConfirmScript: confirmScript.Hash(),
	}
	for _, addr := range ours.StockadeAddrs { // The first node is a follower.
		servers.settings.Nodes = append(servers.settings.Nodes, "https://"+addr)
	}
	servers.stockadeSold = func() (int, error) {
		var stock struct{ Committed int }
		err := ours.getAdmin(b.Context(), "/v1/skus/demo?consistency=strong", &stock)
		return stock.Committed, err
	}
	servers.redisSold = func() (int, error) { return db.Get(b.Context(), "sold").Int() }
	return servers, stop
}

// contender is one configuration of a client library, with its results in each round.
type contender struct {
	redisConfig // For Stockade, only the mode is set.
	name        string

	*driver                     // The process that is being measured.
	sold    func() (int, error) // It returns the units that its server has sold to all contenders.

	rates, p50s, p99s, memory samples
	failures                  int // It includes the turns that are not measured.
}

// measureClients measures the configurations of Stockade's client and of the Redis library.
func (b *benchmark) measureClients(l language, callers int) (ours, peers []*contender) {
	ours = append(ours, &contender{name: "Stockade", redisConfig: redisConfig{mode: stockadeMode}})
	for _, mode := range l.options {
		ours = append(ours, &contender{name: "Stockade with " + string(mode), redisConfig: redisConfig{mode: mode}})
	}
	for _, config := range l.redisConfigs(callers) {
		peers = append(peers, &contender{name: fmt.Sprintf("%s: %s", l.redisLibrary, config), redisConfig: config})
	}
	for process := range l.processes() {
		b.subtest(fmt.Sprint("process=", process+1), func(b *benchmark) { b.measureProcesses(l, callers, ours, peers) })
	}
	return ours, peers
}

// measureProcesses starts new servers and a new process of each contender, and interleaves their rounds.
func (b *benchmark) measureProcesses(l language, callers int, ours, peers []*contender) {
	servers, stop := b.startCheckoutServers()
	b.Cleanup(stop) // The drivers end first, or they would report their lost connections.
	all := slices.Concat(ours, peers)
	for _, c := range all {
		settings := servers.settings
		settings.Mode, settings.Connections, settings.Callers = c.mode, c.connections, callers
		c.driver, c.sold = l.start(b, settings), servers.redisSold
		if slices.Contains(ours, c) {
			c.sold = servers.stockadeSold
		}
		b.runVerifiedTurn(c, 0) // A slow start must not shorten the warm-up.
		b.runVerifiedTurn(c, l.warmUp())
	}
	for range rounds {
		for _, i := range rand.Perm(len(all)) {
			b.measureTurn(all[i])
		}
	}
}

// measureTurn adds one round to a contender's results.
func (b *benchmark) measureTurn(c *contender) {
	b.runVerifiedTurn(c, 0) // A library may have closed its idle connections since its last turn.
	turn := b.runVerifiedTurn(c, measurementDuration)
	if len(turn.Latencies) == 0 {
		b.Fatalf("%s: every checkout failed", c.name)
	}
	memory, err := c.memoryMiB()
	b.must(err)
	slices.Sort(turn.Latencies)
	c.rates = append(c.rates, float64(len(turn.Latencies))/turn.Seconds)
	c.p50s = append(c.p50s, 1000*percentile(turn.Latencies, 50))
	c.p99s = append(c.p99s, 1000*percentile(turn.Latencies, 99))
	c.memory = append(c.memory, memory)
}

// runVerifiedTurn runs a turn, and fails the test unless the server sold one unit per acknowledged checkout.
func (b *benchmark) runVerifiedTurn(c *contender, duration time.Duration) driverTurn {
	before, err := c.sold()
	b.must(err)
	turn, err := c.runTurn(duration)
	if err != nil {
		b.Fatalf("%s: %v", c.name, err)
	}
	after, err := c.sold()
	b.must(err)
	if len(turn.Errors) > 0 {
		c.failures += len(turn.Errors)
		b.Logf("%s: %d checkouts failed, the first with: %.400s", c.name, len(turn.Errors), turn.Errors[0])
	}
	if after-before != len(turn.Latencies) {
		b.Errorf("%s: %d units were sold, but %d checkouts were acknowledged", c.name, after-before, len(turn.Latencies))
	}
	return turn
}

// recordClientRatios compares Stockade in each round with hand-batched Redis, and with the ordinary configuration
// that has the highest median rate.
func (b *benchmark) recordClientRatios(l language, callers int, ours *contender, peers []*contender) {
	record := func(peer *contender, peerName string) {
		for round, rate := range ours.rates {
			b.record(rate/peer.rates[round], "%s: %s ÷ %s, callers: %d", l.name, ours.name, peerName, callers)
		}
	}
	var ordinary []*contender
	for _, peer := range peers {
		if peer.mode == batchedMode {
			record(peer, "hand-batched "+l.redisLibrary)
		} else {
			ordinary = append(ordinary, peer)
		}
	}
	best := slices.MaxFunc(ordinary, func(x, y *contender) int { return cmp.Compare(x.rates.median(), y.rates.median()) })
	record(best, l.redisLibrary)
}
