package peers

import (
	"regexp"
	"strconv"
	"time"
)

const (
	// idleConnections is the number of connections whose memory is measured.
	idleConnections = 2000
	// idleRequestRate is low, so that the connections' requests do not enlarge the node's queues.
	idleRequestRate = 1000
	// collections is the number of garbage collections before a measurement. Emptying a sync.Pool takes two, and
	// each one shrinks a stack by at most half.
	collections = 4
)

// memory measures the memory that a node of each build needs for an idle connection that has made one reservation.
func (b *bench) memory() {
	systems := b.clusterPairs().systems()
	stop := b.startAll(systems...)
	defer stop()
	for _, s := range systems {
		b.openIdle(s, connections[0]).close() // The first requests allocate memory that all connections share.
		before := b.liveMemory(s.Servers)
		c := b.openIdle(s, idleConnections)
		growth := b.liveMemory(s.Servers) - before
		c.close()
		b.note(none, float64(growth)/idleConnections/1024, "%s: memory per idle connection, KiB", s.name)
	}
}

// millionSKUs measures the memory that a node of each build needs for a million newly created SKUs on six active shards.
func (b *bench) millionSKUs() {
	stock := uniformCatalog("m-", 1_000_000, catalogueUnits)
	var megabytes []float64
	for _, of := range b.builds {
		c := b.cluster(of, 3, defaultShards)
		c.settle()
		prepare(stock, c)
		used := float64(b.liveMemory(c.Servers)) / 1e6
		c.kill()
		megabytes = append(megabytes, used)
		b.note(none, used, "%sa million SKUs on six active shards: memory of one node, MB", of.label)
	}
	for _, before := range megabytes[1:] {
		b.note(atMost(1.5), megabytes[0]/before, "a million SKUs on six active shards: memory ÷ the BEFORE build")
	}
}

// openIdle opens connections and makes one reservation on each.
func (b *bench) openIdle(s *system, connections int) *client {
	c, err := s.reserve.connect(connections, s.clientTLS(), s.addr)
	b.must(err)
	_, err = c.pace(idleRequestRate, time.Duration(connections)*time.Second/idleRequestRate)
	b.must(err)
	return c
}

// memoryInUse matches the bytes of heap objects and of stacks in the text form of a heap profile.
var memoryInUse = regexp.MustCompile(`(?m)^# (?:HeapAlloc|Stack) = (\d+)`)

// liveMemory returns the bytes of live heap objects and goroutine stacks of the node that receives the requests.
func (b *bench) liveMemory(s *Servers) int {
	var profile []byte
	for range collections {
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
