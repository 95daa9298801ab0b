package peers

import (
	"regexp"
	"strconv"
	"time"
)

const (
	// idleConnections is the number of connections whose memory is measured.
	idleConnections = 2000
	// idleGroupSize is the number of connections that are opened together. A node closes a connection whose first
	// request takes seconds to arrive.
	idleGroupSize = 100
	// idleRequestRate is low, so that the connections' requests do not enlarge the node's queues.
	idleRequestRate = 1000
	// gcCycles is the number of garbage collections before a measurement. Emptying a sync.Pool takes two, and
	// each one shrinks a stack by at most half.
	gcCycles = 4
)

// measureMemory measures the memory of connections in every round. It creates a million SKUs only once, because that takes
// long and their memory hardly varies.
func (b *benchmark) measureMemory() {
	for range rounds {
		b.measureConnectionMemory()
	}
	b.measureMillionSKUMemory()
}

// measureConnectionMemory measures the memory that a node of each build needs for an idle TLS connection that has
// made one reservation.
func (b *benchmark) measureConnectionMemory() {
	var systems []*system
	for _, binary := range b.builds {
		systems = append(systems, b.stockadeSystem(binary, withTLS))
	}
	stop := b.startAll(systems...)
	defer stop()
	for i, s := range systems {
		b.openIdleConnections(s, connectionCounts[0]).close() // The first requests allocate memory that all connections share.
		before := b.liveMemory(s.Servers)
		var groups []*loadClient
		for range idleConnections / idleGroupSize {
			groups = append(groups, b.openIdleConnections(s, idleGroupSize))
		}
		growth := b.liveMemory(s.Servers) - before
		for _, c := range groups {
			c.close()
		}
		b.record(float64(growth)/idleConnections/1024, "%sEach idle TLS connection, KiB", b.builds[i].label)
	}
}

// measureMillionSKUMemory measures the memory that a node of each build needs for a million newly created SKUs on
// six active shards.
func (b *benchmark) measureMillionSKUMemory() {
	stock := uniformCatalog("m-", 1_000_000, 30)
	for _, binary := range b.builds {
		c := b.startCluster(binary, defaultShards)
		c.awaitStableLeaders()
		c.createCatalog(stock)
		c.awaitQuiet()
		used := float64(b.liveMemory(c.Servers)) / 1e6
		c.kill()
		b.record(used, "%sA node with 1,000,000 SKUs of 30 units each, and six active shards, MB", binary.label)
	}
}

// openIdleConnections opens connections and makes one reservation on each.
func (b *benchmark) openIdleConnections(s *system, connections int) *loadClient {
	c, err := s.request.connect(connections, s.clientTLS(), s.addr)
	b.must(err)
	_, err = c.sendAtRate(idleRequestRate, time.Duration(connections)*time.Second/idleRequestRate)
	b.must(err)
	return c
}

// memoryInUse matches the bytes of heap objects and of stacks in the text form of a heap profile.
var memoryInUse = regexp.MustCompile(`(?m)^# (?:HeapAlloc|Stack) = (\d+)`)

// liveMemory returns the bytes of live heap objects and goroutine stacks of the node that receives the requests.
func (b *benchmark) liveMemory(s *Servers) int {
	var profile []byte
	for range gcCycles {
		var err error
		profile, err = s.readAdmin(b.Context(), "/debug/pprof/heap?gc=1&debug=1")
		b.must(err)
	}
	matches := memoryInUse.FindAllSubmatch(profile, -1)
	if len(matches) != 2 {
		b.Fatalf("the heap profile has %d lines for HeapAlloc and Stack, expected 2", len(matches))
	}
	total := 0
	for _, match := range matches {
		size, err := strconv.Atoi(string(match[1]))
		b.must(err)
		total += size
	}
	return total
}
