package raftnet

import (
	"context"
	"fmt"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"stockade/internal/platform"
)

// tcpNetwork is a network that uses real TCP connections.
type tcpNetwork struct{}

func (tcpNetwork) Listen(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }
func (tcpNetwork) Dial(ctx context.Context, _, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// benchTransports lists the transports to compare. Each open function returns the transports of three nodes for
// each shard.
var benchTransports = []struct {
	name string
	open func(b *testing.B, shards int) [][]raft.Transport
}{
	{"library", func(b *testing.B, shards int) [][]raft.Transport {
		all := make([][]raft.Transport, shards)
		for s := range all {
			for range 3 {
				t, err := raft.NewTCPTransportWithConfig("127.0.0.1:0", nil, &raft.NetworkTransportConfig{
					MaxPool: 2, MaxRPCsInFlight: 1, Timeout: 10 * time.Second, Logger: hclog.NewNullLogger(),
				})
				check(b, err)
				b.Cleanup(func() { _ = t.Close() })
				all[s] = append(all[s], t)
			}
		}
		return all
	}},
	{"raftnet", func(b *testing.B, shards int) [][]raft.Transport {
		all := make([][]raft.Transport, shards)
		for range 3 {
			h := openNodeOn(b, tcpNetwork{}, "127.0.0.1:0")
			b.Cleanup(h.shutdown)
			for s := range all {
				all[s] = append(all[s], h.startTransport(uint16(s)))
			}
		}
		return all
	}},
	{"memory", func(_ *testing.B, shards int) [][]raft.Transport {
		all := make([][]raft.Transport, shards)
		for s := range all {
			var group []*raft.InmemTransport
			for range 3 {
				_, t := raft.NewInmemTransport("")
				for _, o := range group {
					o.Connect(t.LocalAddr(), t)
					t.Connect(o.LocalAddr(), o)
				}
				group = append(group, t)
				all[s] = append(all[s], t)
			}
		}
		return all
	}},
}

// openGroups starts groups with leaders on different nodes.
func openGroups(b *testing.B, transports [][]raft.Transport) (leaders []*replica) {
	for s, three := range transports {
		var ids []raft.ServerID
		for _, t := range three {
			ids = append(ids, raft.ServerID(t.LocalAddr()))
		}
		var group []*replica
		for i, t := range three {
			group = append(group, openReplica(b, t, ids, func(c *raft.Config, _ *replica) {
				c.SnapshotThreshold = 1024
				c.TrailingLogs = 256
				c.SnapshotInterval = time.Second
				c.CommitTimeout = 400 * time.Millisecond
				c.MaxAppendEntries = 16
				c.BatchApplyCh = true
				if i != s%3 { // the others start elections later
					c.HeartbeatTimeout, c.ElectionTimeout = 4*c.HeartbeatTimeout, 4*c.ElectionTimeout
				}
			}))
		}
		b.Cleanup(func() {
			for _, r := range group {
				_ = r.Shutdown().Error()
			}
		})
		l := waitForLeader(b, group)
		check(b, l.Apply([]byte("x"), time.Second).Error())
		leaders = append(leaders, l)
	}
	return leaders
}

// BenchmarkEntry measures the CPU time for an entry of 1,000 bytes on all three replicas of a
// group, with two entries at a time per group.
func BenchmarkEntry(b *testing.B) {
	for _, shards := range []int{1, 3, 16} {
		for _, tt := range benchTransports {
			b.Run(fmt.Sprintf("%s/shards=%d", tt.name, shards), func(b *testing.B) {
				leaders := openGroups(b, tt.open(b, shards))
				data := make([]byte, 1000)
				runtime.GC()
				before := platform.CPUTime()
				b.ResetTimer()
				var done sync.WaitGroup
				for i := range 2 * shards {
					done.Go(func() {
						for range b.N / (2 * shards) {
							if err := leaders[i/2].Apply(data, 0).Error(); err != nil {
								b.Error(err)
								return
							}
						}
					})
				}
				done.Wait()
				b.StopTimer()
				b.ReportMetric(float64((platform.CPUTime()-before).Microseconds())/float64(b.N), "cpu-µs/entry")
			})
		}
	}
}

// BenchmarkIdle measures the CPU time of 16 idle groups of three replicas.
func BenchmarkIdle(b *testing.B) {
	for _, tt := range benchTransports {
		b.Run(tt.name, func(b *testing.B) {
			openGroups(b, tt.open(b, 16))
			<-time.After(time.Second)
			before := platform.CPUTime()
			b.ResetTimer()
			for range b.N {
				<-time.After(10 * time.Millisecond)
			}
			b.ReportMetric(float64((platform.CPUTime()-before).Microseconds())/float64(b.N)/10, "cpu-ms/s")
		})
	}
}
