package peers

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// These texts follow the name of a server in an event.
const (
	beginsRewrite = " begins to rewrite its append-only file"
	endsRewrite   = " completes the rewrite"
)

// redisTail is a primary with two replicas.
type redisTail struct {
	*benchmark
	*system
	db *redis.Client
}

// measureRedisTail measures Redis with the given number of stored orders.
func (b *benchmark) measureRedisTail(orders int) []tailResult {
	s := b.peerSystem("Redis", withTLS)
	b.startAll(s)
	r := &redisTail{benchmark: b, system: s, db: openRedis(s.Servers).db}
	defer r.db.Close()
	b.prepareConfirmations(r.db)
	b.recordRoundTrip(s)
	r.storeOrders(orders)
	waveAt := r.prepareWave()
	events := b.watchEvents(r.observe)

	var required []string
	for i := range s.redisAddrs {
		required = append(required, redisName(i)+endsRewrite)
	}
	run := b.startTailRun(s, redisCheckoutProtocol(), events, r.readUnits)
	run.measurePhase(salePhase, func() period {
		r.scheduleRewrites()
		return run.awaitSale(waveAt, required)
	})
	return run.finish()
}

// redisCheckoutProtocol sends all waiting steps in one pipeline with one WAIT, over a few connections.
//
// One connection per request would be unfair. With TLS, a replica reads one record of the replication stream per fsync, and
// a primary that is never idle sends one record per fsync. A replica then never catches up after a pause.
func redisCheckoutProtocol() checkoutProtocol {
	const (
		call  = "*5\r\n$7\r\nEVALSHA\r\n$40\r\n%s\r\n$1\r\n0\r\n$%d\r\n%s\r\n$13\r\n%d\r\n"
		wait  = "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n"
		ping  = "*1\r\n$4\r\nPING\r\n" // Its response marks the end of the pipeline.
		pong  = "+PONG\r\n"
		isNew = ":1\r\n"
	)
	return checkoutProtocol{
		connections: 2,
		maxSteps:    256,
		encode: func(message []byte, steps []checkoutStep) []byte {
			for i := range steps {
				step, script := &steps[i], confirmScript
				if !step.isConfirm {
					step.reservationID = orderKey(step.number)
					script = reserveScript
				}
				message = fmt.Appendf(message, call, script.Hash(), len(step.reservationID), step.reservationID, time.Now().UnixMilli())
			}
			return append(message, wait+ping...)
		},
		isComplete: func(response []byte) bool { return bytes.HasSuffix(response, []byte(pong)) },
		decode: func(response []byte, steps []checkoutStep) error {
			rest, allSucceeded := strings.CutPrefix(string(response), strings.Repeat(isNew, len(steps)))
			if !allSucceeded || (rest != ":1\r\n"+pong && rest != ":2\r\n"+pong) {
				return fmt.Errorf("%w: %q", errUnexpectedResponse, response)
			}
			return nil
		},
	}
}

func (r *redisTail) readUnits() unitCounts {
	ctx := r.Context()
	available, err := r.db.Get(ctx, "stock").Int()
	r.must(err)
	sold, err := r.db.Get(ctx, "sold").Int()
	r.must(err)
	waveEnd := strconv.FormatInt(time.Now().Add(waveDelay).UnixMilli(), 10) // All other reservations expire later.
	wave, err := r.db.ZCount(ctx, "holds", "-inf", waveEnd).Result()
	r.must(err)
	return unitCounts{sold: sold, reserved: hotUnits - available - sold - int(wave), wave: int(wave)}
}

func (r *redisTail) storeOrders(orders int) {
	const perScript = 50_000
	const script = `for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do redis.call('SET', string.format('order:old-%032d', i), 1) end return 1`
	for first := 0; first < orders; first += perScript {
		r.evalOnAllServers(script, first, min(first+perScript, orders)-1)
	}
}

// prepareWave makes the reservations of the expiry wave, and returns when they expire. Each later call of reserveScript
// releases ten of them.
func (r *redisTail) prepareWave() time.Time {
	const script = `
for i = 1, tonumber(ARGV[1]) do
  redis.call('SET', 'order:wave-' .. i, 1)
  redis.call('ZADD', 'holds', ARGV[2], 'wave-' .. i)
end
return redis.call('DECRBY', 'stock', ARGV[1])`
	waveAt := time.Now().Add(waveDelay)
	r.evalOnAllServers(script, waveSize, waveAt.UnixMilli())
	return waveAt
}

// evalOnAllServers runs a script, and waits until both replicas have its writes.
func (r *redisTail) evalOnAllServers(script string, args ...any) {
	ctx := r.Context()
	conn := r.db.Conn()
	defer conn.Close()
	r.must(conn.Eval(ctx, script, nil, args...).Err())
	replicas, err := conn.Wait(ctx, 2, startTimeout).Result()
	r.must(err)
	if replicas != 2 {
		r.Fatalf("%d replicas have the data of the setup, want 2", replicas)
	}
}

// scheduleRewrites makes one server after another rewrite its append-only file, as each Stockade node writes one snapshot.
func (r *redisTail) scheduleRewrites() {
	remaining := r.redisAddrs
	r.repeat(tailDuration/time.Duration(len(remaining)+1), func(ctx context.Context) {
		if len(remaining) == 0 {
			return
		}
		server := redis.NewClient(&redis.Options{Addr: remaining[0], TLSConfig: r.clientTLS()})
		defer server.Close()
		remaining = remaining[1:]
		if err := server.BgRewriteAOF(ctx).Err(); err != nil {
			r.Errorf("start a rewrite: %v", err)
		}
	})
}

// observe lists the files of the rewrites. A server starts a new incremental file with each rewrite.
func (r *redisTail) observe() (all []observation) {
	for i := range r.redisAddrs {
		for _, path := range filesIn(r.dataDir(redisName(i)), "appendonlydir") {
			switch filepath.Ext(path) {
			case ".aof":
				all = append(all, observation{redisName(i) + beginsRewrite, path})
			case ".rdb":
				all = append(all, observation{redisName(i) + endsRewrite, path})
			}
		}
	}
	return all
}
