package peers

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	sustainedCallers = 512
	// A run ends early if less than this share of the machine's memory is available. The rest must suffice for the garbage
	// and the snapshots that are under way, and for the driver's result.
	minAvailableMemoryShare = 0.15
	memoryCheckInterval     = 250 * time.Millisecond
)

var sustainedDuration = secondsFromEnv("PEERS_SECONDS", 5*time.Minute)

// measureSustained makes checkouts at full speed for minutes, once on each system.
func (b *benchmark) measureSustained() {
	b.delays = cloudDelays
	b.buildProgram(".", "./stallprobe")
	b.output("go", "build", "-o", b.goDriver(), "./drivers/go")
	var rows []string
	for i, binary := range b.builds {
		b.subtest(buildNames[i], func(b *benchmark) {
			s := b.stockadeSystem(binary, withTLS)
			b.startAll(s)
			b.Cleanup((&cluster{Servers: s.Servers}).kill)
			target := b.stockadeTarget(s)
			target.settings.Mode = stockadeMode
			rows = append(rows, b.sustainLoad(buildNames[i], target))
		})
	}
	b.subtest("redis", func(b *benchmark) {
		s := b.peerSystem("Redis", withTLS)
		b.startAll(s)
		b.Cleanup((&cluster{Servers: s.Servers}).kill)
		b.enableRewrites(s)
		target := b.redisTarget(s)
		target.settings.Mode = batchedMode
		target.settings.Connections = 2
		rows = append(rows, b.sustainLoad("hand-batched redis", target))
	})
	if len(rows) == 0 {
		return
	}
	headings := []string{
		"system", "seconds", "checkouts", "first minute, checkouts/s", "last minute, checkouts/s", "slowest second, checkouts",
		"p50, ms", "p99, ms", "p99.9, ms", "failures", "machine stalled, % of the time",
	}
	fmt.Printf("\n| %s |\n%s|\n%s\n", strings.Join(headings, " | "), strings.Repeat("|---", len(headings)), strings.Join(rows, "\n"))
}

// enableRewrites restores the default of Redis, which rewrites its append-only file whenever the file has doubled.
func (b *benchmark) enableRewrites(s *system) {
	for _, addr := range s.redisAddrs {
		server := redis.NewClient(&redis.Options{Addr: addr, TLSConfig: s.clientTLS()})
		b.must(server.ConfigSet(b.Context(), "auto-aof-rewrite-percentage", "100").Err())
		b.must(server.Close())
	}
}

// sustainLoad runs one long turn, and returns its row of the table.
func (b *benchmark) sustainLoad(name string, target checkoutTarget) string {
	target.settings.Callers = sustainedCallers
	c := &contender{name: name, driver: b.startDriver(target.settings, b.goDriver()), sold: target.sold}
	b.runVerifiedTurn(c, 0) // This opens the connections.

	var isShortOfMemory atomic.Bool
	b.repeat(memoryCheckInterval, func(context.Context) {
		if b.availableMemoryShare() < minAvailableMemoryShare {
			isShortOfMemory.Store(true)
			_ = syscall.Kill(c.clientPID, syscall.SIGUSR1) // The driver may have ended with the test.
		}
	})
	stopProbes := b.watchMachine()
	turn := b.runVerifiedTurn(c, sustainedDuration)
	var stalled time.Duration
	for _, stall := range stopProbes() {
		stalled += stall.duration()
	}

	perSecond := turn.PerSecond[:min(len(turn.PerSecond), int(turn.Seconds), int(sustainedDuration.Seconds()))] // Only whole seconds count.
	if len(perSecond) == 0 || len(turn.Latencies) == 0 {
		b.Fatalf("%s made %d checkouts in %.1f s, want at least one in a whole second", name, len(turn.Latencies), turn.Seconds)
	}
	b.Logf("checkouts in each second: %v", perSecond)
	seconds := fmt.Sprint(len(perSecond))
	if isShortOfMemory.Load() && turn.Seconds < sustainedDuration.Seconds() {
		seconds += ", until the memory ran short"
	}
	minute := min(60, len(perSecond))
	slices.Sort(turn.Latencies)
	latency := func(percent float64) samples { return samples{1000 * percentile(turn.Latencies, percent)} }
	return fmt.Sprintf("| %s | %s | %s | %s | %s | %s | %s | %s | %s | %d | %.1f |",
		name, seconds, samples{float64(len(turn.Latencies))},
		meanOf(perSecond[:minute]), meanOf(perSecond[len(perSecond)-minute:]), samples{float64(slices.Min(perSecond))},
		latency(50), latency(99), latency(99.9), c.failures, 100*stalled.Seconds()/turn.Seconds)
}

func meanOf(counts []int) samples {
	sum := 0
	for _, count := range counts {
		sum += count
	}
	return samples{float64(sum) / float64(len(counts))}
}

// availableMemoryShare returns the share of the machine's memory that processes and tmpfs can still use.
func (b *benchmark) availableMemoryShare() float64 {
	info, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		b.Error(err)
		return 0
	}
	info = append([]byte("\n"), info...) // procField finds no field in the first line.
	return float64(procField(info, "MemAvailable")) / float64(procField(info, "MemTotal"))
}
