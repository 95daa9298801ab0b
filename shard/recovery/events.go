package recovery

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/events"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/storage/eventstore"
)

// The event history has only committed entries. It supplies the changes that a state does not show, such as restocks. If all
// logs have a hole at the same entry, it also supplies the changes after that hole.

// clockMargin is how far before the backup time the events are read. The operator compares the stock changes with
// records that have wall-clock times, which are ahead of a lagging log time.
const clockMargin = time.Hour

// startOfLists returns the time from which events are needed.
func (r *Recovery) startOfLists() time.Time {
	if r.Header == nil {
		return time.Time{}
	}
	return r.Header.TakenAt.Add(-clockMargin)
}

// readEvents collects the events that the lists need, and reports those that no directory has.
func (r *Recovery) readEvents(nodes []*node) {
	for i := range r.Shards {
		s := &r.Shards[i]
		for _, n := range nodes {
			s.historyDirs = append(s.historyDirs, clusterconfig.EventHistoryDir(n.dir, i))
		}
		covered := s.collectEvents(r.startOfLists())
		if hole, ok := firstHole(covered, s.inBackup.header.Index); ok && s.inBackup.header.Index > 0 && i < r.Cluster.ActiveShards() {
			for later := hole; ok; later, ok = firstHole(covered, later.Next-1) {
				s.endOfHoles = later.Next
			}
			r.Damage = append(r.Damage, fmt.Errorf("no directory has the events of entries %d to %d of shard %d, so the lists may lack changes",
				hole.First, hole.Next-1, i))
		}
	}
}

// collectEvents sets s.eventsInState and s.eventsAfterState. It returns the ranges of entries whose events it could read.
func (s *Shard) collectEvents(since time.Time) (covered []events.Range) {
	lastInState := s.newestState().header.Index
	isCollected := make(map[events.Position]bool)
	for e := range s.eventsSince(since, func(found events.Range) { covered = append(covered, found) }) {
		isAlwaysListed := isStockChange(&e.Event) || e.Kind == allocator.EventBuyerErased
		changesState := e.Kind.IsSKUEvent() || e.Reservation.Status == allocator.StatusConfirmed
		switch {
		case isCollected[e.Position]:
		case e.Position.Index > lastInState && (isAlwaysListed || changesState):
			s.eventsAfterState = append(s.eventsAfterState, e)
			isCollected[e.Position] = true
		case isAlwaysListed:
			s.eventsInState = append(s.eventsInState, e)
			isCollected[e.Position] = true
		}
	}
	slices.SortFunc(s.eventsInState, comparePositions)
	slices.SortFunc(s.eventsAfterState, comparePositions)
	return covered
}

func comparePositions(a, b events.Event) int {
	return cmp.Or(cmp.Compare(a.Position.Index, b.Position.Index), cmp.Compare(a.Position.NumberInEntry, b.Position.NumberInEntry))
}

// firstHole returns the first entries after an index that no range covers, although a range starts after them.
func firstHole(covered []events.Range, after uint64) (hole events.Range, ok bool) {
	slices.SortFunc(covered, func(a, b events.Range) int { return cmp.Compare(a.First, b.First) })
	next := after + 1
	for _, r := range covered {
		if r.First > next {
			return events.Range{First: next, Next: r.First}, true
		}
		next = max(next, r.Next)
	}
	return hole, false
}

// eventsSince iterates over the shard's surviving events, without the IDs of erased buyers. The events come in no
// particular order, and can repeat. It passes each range of entries that it has read to noteRange.
func (s *Shard) eventsSince(since time.Time, noteRange func(events.Range)) iter.Seq[events.Event] {
	return func(yield func(events.Event) bool) {
		replayed, ownDir := events.NewLog(0), ""
		if p := s.newest; p != nil {
			replayed, ownDir = p.events, clusterconfig.EventHistoryDir(p.replica.node.dir, int(p.replica.shard))
		}
		// yieldAll removes the buyers from the events up to an index.
		yieldAll := func(entries []byte, anonymousThrough uint64) bool {
			for e, err := range events.Decode(entries, events.Position{}) {
				if e.Position.Index <= anonymousThrough && e.Kind != allocator.EventBuyerErased {
					e.Reservation.BuyerID = ""
				}
				if err == nil && int64(e.At) >= since.UnixMilli() && !yield(e) {
					return false
				}
			}
			return true
		}
		retained := replayed.Retained()
		noteRange(retained)
		for at := (events.Position{Index: retained.First}); at.Index < retained.Next; {
			var entries []byte
			entries, at, _ = replayed.EntriesFrom(at) // A retained position causes no error.
			if !yieldAll(entries, 0) {
				return
			}
		}
		outsideReplay := [...]events.Range{{Next: retained.First}, {First: retained.Next, Next: math.MaxUint64}}
		for _, dir := range s.historyDirs {
			// Only the replayed node is known to have applied the erasures that its snapshot no longer lists.
			var anonymousThrough uint64
			if dir != ownDir {
				anonymousThrough = replayed.Erasures.List().ForgottenThrough
			}
			for block, entries := range eventstore.ReadOffline(dir, since) {
				noteRange(block)
				for _, part := range outsideReplay {
					if !yieldAll(replayed.Erasures.Filter(part.Select(entries)), anonymousThrough) {
						return
					}
				}
			}
		}
	}
}
