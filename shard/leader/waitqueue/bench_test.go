package waitqueue

import (
	"fmt"
	"testing"
	"time"

	"stockade/allocator"
)

// BenchmarkStep measures a step over a queue in which no entry can be served, as after a log entry has changed the
// bucket. The view shows that no shard has units.
func BenchmarkStep(b *testing.B) {
	for _, entries := range []int{1, 128, 1024, MaxEntries} {
		b.Run(fmt.Sprint("entries", entries), func(b *testing.B) {
			c := &schedulerTest{now: simStart, buckets: map[allocator.SKU]*allocator.BucketReport{}}
			c.scheduler = NewScheduler(0, 3, c)
			c.setAvailable("a", 0)
			for range entries {
				c.scheduler.Enqueue(Arrival{
					Needs: []Need{{"a", 1}}, QueuedAt: 1, Deadline: simStart.Add(time.Hour), WaitUntil: simStart.Add(time.Hour),
				})
			}
			c.deliverView("a", 0, 0, 0)
			c.scheduler.Step(c.now)
			b.ResetTimer()
			b.ReportAllocs()
			for b.Loop() {
				c.setAvailable("a", 0)
				if actions, _ := c.scheduler.Step(c.now); len(actions) > 0 {
					b.Fatalf("got the actions %s, want none", describeActions(actions))
				}
			}
		})
	}
}

// BenchmarkServe measures serving a whole queue, one entry per step.
func BenchmarkServe(b *testing.B) {
	const entries = 4096
	for b.Loop() {
		c := &schedulerTest{now: simStart, buckets: map[allocator.SKU]*allocator.BucketReport{}}
		c.scheduler = NewScheduler(0, 3, c)
		c.setAvailable("a", 0)
		for range entries {
			c.scheduler.Enqueue(Arrival{Needs: []Need{{"a", 1}}, QueuedAt: 1, Deadline: simStart.Add(time.Hour), WaitUntil: simStart.Add(time.Hour)})
		}
		c.deliverView("a", 0, 0, 0)
		c.scheduler.Step(c.now)
		for range entries {
			c.setAvailable("a", 1)
			actions, _ := c.scheduler.Step(c.now)
			if len(actions) != 1 || actions[0].Kind != ActionPropose {
				b.Fatalf("got the actions %s, want one proposal", describeActions(actions))
			}
			c.setAvailable("a", 0)
			c.scheduler.OnFinalLogResult(actions[0].EntryID)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/entries, "ns/entry")
}
