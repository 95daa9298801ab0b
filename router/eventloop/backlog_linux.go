//go:build !nethttp

package eventloop

import (
	"container/list"
	"time"

	"stockade/allocator"
)

const (
	// requestsPerRound is how many requests a loop starts before it lets other goroutines run. It is well below
	// maxEpollEvents, so that a backlog moves from the kernel to the loop, which can find the urgent requests in it.
	requestsPerRound = 64
	// bodyBytesPerRequest is the part of a body that counts as one more request, because a batch has many items.
	bodyBytesPerRequest = 256
	// maxQueueTime leaves a request half of its default timeout.
	maxQueueTime = time.Second
	// maxQueuedRequests limits the backlog of a loop. Only HTTP/2 can exceed the number of connections.
	maxQueuedRequests = 16384
)

// backlog holds the requests that a loop has received, but has had no CPU time to start. DESIGN.md explains the
// rules. Only the loop may use it.
type backlog struct {
	demand, reads list.List // Each holds *queuedRequest values, the oldest first.
	allowance     int       // The number of requests that may still start in this round.
}

// queuedRequest is a request in a backlog.
type queuedRequest struct {
	receivedAt time.Time
	weight     int
	start      func(Delay)
}

// weightOf returns the number of requests that one request counts as. contentLength is negative if it is unknown.
func weightOf(contentLength int64) int {
	return 1 + int(min(max(contentLength, 0)/bodyBytesPerRequest, requestsPerRound))
}

func (b *backlog) size() int { return b.demand.Len() + b.reads.Len() }

// beginRound renews the allowance.
func (b *backlog) beginRound() { b.allowance = requestsPerRound }

// isRoundUsedUp reports whether only urgent requests may start before the next round.
func (b *backlog) isRoundUsedUp() bool { return b.allowance <= 0 }

// tryStartNow reports whether a request of any class may start without queueing, and counts the request if so.
func (b *backlog) tryStartNow(weight int) bool {
	if b.isRoundUsedUp() || b.size() > 0 {
		return false
	}
	b.allowance -= weight
	return true
}

// countChunkedBody counts a body whose length was unknown when its request was admitted.
func (b *backlog) countChunkedBody(body []byte) {
	b.allowance -= weightOf(int64(len(body))) - weightOf(-1)
}

// add queues a request that is not urgent.
func (b *backlog) add(class allocator.Class, r *queuedRequest) {
	if class == allocator.ClassDemand {
		b.demand.PushBack(r)
	} else {
		b.reads.PushBack(r)
	}
}

// serve sheds the requests that exceed a limit, and then starts the most important ones with the round's allowance.
func (b *backlog) serve(now time.Time) {
	for _, queue := range [...]*list.List{&b.reads, &b.demand} {
		for queue.Len() > 0 {
			oldest := queue.Front().Value.(*queuedRequest)
			queueTime := now.Sub(oldest.receivedAt)
			if queueTime < maxQueueTime && b.size() <= maxQueuedRequests {
				break
			}
			queue.Remove(queue.Front())
			oldest.start(Delay{QueueTime: queueTime, MustShed: true})
		}
	}
	for _, queue := range [...]*list.List{&b.demand, &b.reads} {
		for queue.Len() > 0 && !b.isRoundUsedUp() {
			oldest := queue.Remove(queue.Front()).(*queuedRequest)
			b.allowance -= oldest.weight
			oldest.start(Delay{QueueTime: now.Sub(oldest.receivedAt)})
		}
	}
}
