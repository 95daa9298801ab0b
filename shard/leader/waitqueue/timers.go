package waitqueue

import (
	"container/heap"
	"time"
)

// timer is a moment at which something is due: the end of an entry's time, or
// the next look for a line.
type timer struct {
	at      time.Time
	entryID ID
	queue   *queue // nil: it is an entry's
}

// timerHeap is a heap by time.
type timerHeap []timer

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].at.Before(h[j].at) }
func (h timerHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }

// Push implements heap.Interface.
func (h *timerHeap) Push(x any) { *h = append(*h, x.(timer)) }

// Pop implements heap.Interface.
func (h *timerHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

func (h *timerHeap) add(x timer) { heap.Push(h, x) }

// fireDueTimers deals with what is due.
func (s *Desk) fireDueTimers(now time.Time) {
	for len(s.timers) > 0 && !s.timers[0].at.After(now) {
		due := heap.Pop(&s.timers).(timer)
		if due.queue != nil {
			if s.queues[due.queue.sku] == due.queue {
				s.markDirty(due.queue)
			}
			continue
		}
		switch e := s.entries[due.entryID]; {
		case e == nil || e.proposed:
		case now.Before(e.Deadline): // it need not wait for units to come back any more
			s.markQueuesDirty(e)
		default:
			s.timeOut(e)
		}
	}
}

// nextTimer is when the next one rings; zero: none will. Those of entries and
// lines that are gone are dropped on the way.
func (s *Desk) nextTimer() time.Time {
	for len(s.timers) > 0 {
		top := s.timers[0]
		if top.queue != nil && s.queues[top.queue.sku] == top.queue || s.entries[top.entryID] != nil {
			return top.at
		}
		heap.Pop(&s.timers)
	}
	return time.Time{}
}
