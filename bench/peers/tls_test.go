package peers

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// hotUnits is more stock than any benchmark reserves.
const hotUnits = 1_000_000_000

// compareTLS compares every build with and without TLS, for use while tuning. It uses the same clusters for all rounds. If
// PEERS_PROFILE names a directory, it also writes CPU profiles there.
func (b *benchmark) compareTLS() {
	clusters := b.clusterPairs()
	systems := clusters.systems()
	stop := b.startAll(systems...)
	defer stop()
	b.warmUpAll(systems...)
	for range rounds {
		for _, n := range connectionCounts {
			results := b.measureThroughputs(n, systems)
			b.recordClusterRatios(n, clusters, results)
			b.recordThroughputs(n, systems, results)
		}
	}
	if dir := os.Getenv("PEERS_PROFILE"); dir != "" {
		b.must(os.MkdirAll(dir, 0o755))
		for _, transportKind := range transports {
			name := strings.ToLower(strings.ReplaceAll(string(transportKind), " ", "-"))
			b.writeCPUProfile(clusters[0][transportKind], filepath.Join(dir, name+".pprof"))
		}
	}
}

// clusterPairs has a cluster with TLS and a cluster without TLS for each build, in the order of the builds.
type clusterPairs []map[transport]*system

func (b *benchmark) clusterPairs() clusterPairs {
	var pairs clusterPairs
	for _, binary := range b.builds {
		pairs = append(pairs, map[transport]*system{
			withTLS:    b.stockadeSystem(binary, withTLS),
			withoutTLS: b.stockadeSystem(binary, withoutTLS),
		})
	}
	return pairs
}

func (pairs clusterPairs) systems() []*system {
	var systems []*system
	for _, pair := range pairs {
		systems = append(systems, pair[withTLS], pair[withoutTLS])
	}
	return systems
}

// throughput is the sum of a system's turns at full load.
type throughput struct {
	reservations int
	elapsed      time.Duration
	receiverCPU  time.Duration // of the process that receives the requests
	totalCPU     time.Duration // of all processes
}

func (t *throughput) rate() float64 { return float64(t.reservations) / t.elapsed.Seconds() }

// perReservation returns the share of one reservation in a CPU time, in microseconds.
func (t *throughput) perReservation(cpu time.Duration) float64 {
	return cpu.Seconds() * 1e6 / float64(t.reservations)
}

// measureThroughputs interleaves systems at full load. The connections stay open between turns, so neither the rates
// nor the CPU times include handshakes.
func (b *benchmark) measureThroughputs(connections int, systems []*system) map[*system]*throughput {
	results := make(map[*system]*throughput)
	var loads []measurement
	for _, s := range systems {
		c := b.connect(s, connections)
		defer c.close()
		result := &throughput{}
		results[s] = result
		loads = append(loads, func(d time.Duration) float64 {
			receiverBefore := b.cpuTime(s.processes[s.receiver])
			totalBefore := b.cpuTime(s.processes...)
			run, err := c.saturate(d)
			b.must(err)
			result.receiverCPU += b.cpuTime(s.processes[s.receiver]) - receiverBefore
			result.totalCPU += b.cpuTime(s.processes...) - totalBefore
			result.reservations += run.accepted
			result.elapsed += run.duration
			return run.rate()
		})
	}
	b.interleave(loads...)
	return results
}

// recordClusterRatios records what TLS costs each build, and how this build compares with the BEFORE build.
func (b *benchmark) recordClusterRatios(connections int, clusters clusterPairs, results map[*system]*throughput) {
	for _, pair := range clusters {
		name := pair[withTLS].name
		secure, plain := results[pair[withTLS]], results[pair[withoutTLS]]
		b.record(secure.rate()/plain.rate(),
			"%s ÷ without TLS: throughput, %d connections", name, connections)
		b.record(secure.perReservation(secure.totalCPU)/plain.perReservation(plain.totalCPU),
			"%s ÷ without TLS: CPU time on all servers, %d connections", name, connections)
	}
	for _, before := range clusters[1:] {
		for _, transportKind := range transports {
			ours := clusters[0][transportKind]
			b.record(results[ours].rate()/results[before[transportKind]].rate(),
				"%s ÷ the BEFORE build: throughput, %d connections", ours.name, connections)
		}
	}
}

// recordThroughputs records the absolute figures of each system.
func (b *benchmark) recordThroughputs(connections int, systems []*system, results map[*system]*throughput) {
	for _, s := range systems {
		r := results[s]
		b.record(r.rate(), "%s: reservations/s, %d connections", s.name, connections)
		b.record(r.perReservation(r.totalCPU),
			"%s: CPU µs per reservation on all servers, %d connections", s.name, connections)
		b.record(r.perReservation(r.receiverCPU),
			"%s: CPU µs per reservation on the receiving server, %d connections", s.name, connections)
	}
}

// profileSeconds is the duration of a CPU profile.
const profileSeconds = 5

// writeCPUProfile writes a CPU profile of the node that receives the requests, at full load.
func (b *benchmark) writeCPUProfile(s *system, path string) {
	c := b.connect(s, connectionCounts[0])
	defer c.close()
	loaded := make(chan error, 1)
	go func() {
		_, err := c.saturate(profileSeconds * time.Second)
		loaded <- err
	}()
	profile, err := s.readAdmin(b.Context(), fmt.Sprint("/debug/pprof/profile?seconds=", profileSeconds))
	b.must(<-loaded)
	b.must(err)
	b.must(os.WriteFile(path, profile, 0o644))
	fmt.Printf("CPU profile of %s: %s\n", s.name, path)
}
