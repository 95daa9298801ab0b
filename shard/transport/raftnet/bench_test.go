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

// tcp is the network of the benchmark.
type tcp struct{}

func (tcp) Listen(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }
func (tcp) Dial(ctx context.Context, _, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// transports are the compared transports: each function returns those of three nodes for some
// shards.
var transports = []struct {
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
			h := openOn(b, tcp{}, "127.0.0.1:0")
			b.Cleanup(h.shut)
			for s := range all {
				all[s] = append(all[s], h.serving(uint16(s)))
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
				c.SnapshotThreshold, c.TrailingLogs, c.SnapshotInterval = 1024, 256, time.Second
				c.CommitTimeout, c.MaxAppendEntries, c.BatchApplyCh = 400*time.Millisecond, 16, true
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
		l := leader(b, group)
		check(b, l.Apply([]byte("x"), time.Second).Error())
		leaders = append(leaders, l)
	}
	return leaders
}

// BenchmarkEntry measures the processor time for an entry of 1,000 bytes on all three replicas of a
// group, with two entries at a time per group.
func BenchmarkEntry(b *testing.B) {
	for _, shards := range []int{1, 3, 16} {
		for _, tt := range transports {
			b.Run(fmt.Sprintf("%s/shards=%d", tt.name, shards), func(b *testing.B) {
				leaders := openGroups(b, tt.open(b, shards))
				data := make([]byte, 1000)
				runtime.GC()
				before := platform.ProcessorTime()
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
				b.ReportMetric(float64((platform.ProcessorTime()-before).Microseconds())/float64(b.N), "cpu-µs/entry")
			})
		}
	}
}

// BenchmarkIdle measures the processor time of 16 idle groups of three replicas.
func BenchmarkIdle(b *testing.B) {
	for _, tt := range transports {
		b.Run(tt.name, func(b *testing.B) {
			openGroups(b, tt.open(b, 16))
			<-time.After(time.Second)
			before := platform.ProcessorTime()
			b.ResetTimer()
			for range b.N {
				<-time.After(10 * time.Millisecond)
			}
			b.ReportMetric(float64((platform.ProcessorTime()-before).Microseconds())/float64(b.N)/10, "cpu-ms/s")
		})
	}
}
