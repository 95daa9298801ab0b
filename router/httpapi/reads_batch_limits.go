package httpapi

import (
	"errors"
	"sync"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/problems"
)

// This file limits the memory and the work of a batch that reads reservations, whose sizes are unknown in advance.

const (
	// maxLinesPerReadBatch limits the response to a batch of reads to a few megabytes.
	maxLinesPerReadBatch = 16_000

	// initialParallelReads is the number of reads with which a batch starts at each shard.
	initialParallelReads = 4
	// readsAddedPerSmallResult lets a batch of small reservations reach maxParallelBatchItems in its third round.
	readsAddedPerSmallResult = 7

	// jsonBytesPerLine is a little more than the size of a line without its SKU.
	jsonBytesPerLine = 32
)

var errResponseFull = &problems.Error{
	Code:   problems.Overloaded,
	Detail: "the response has no room for more lines. Read this reservation with another request",
}

// readBatchLimits decides which reads of a batch may start, and which results fit into its response. It is safe for
// concurrent use.
type readBatchLimits struct {
	call *call

	mu sync.Mutex
	// turns has a value for each further read that may start at a shard. A shard that is down delays only its own reads.
	turns          map[allocator.ShardID]chan struct{}
	hasLargeResult bool
	lines          int
	responseBytes  int
	errFull        error // It is set once the response has no more room.
}

func newReadBatchLimits(c *call) *readBatchLimits {
	return &readBatchLimits{call: c, turns: make(map[allocator.ShardID]chan struct{})}
}

// read calls readReservation when the shard has a free turn, and adds the result to the response. It returns an error
// if the response has no room. readReservation must return by the request's deadline.
func (l *readBatchLimits) read(
	shard allocator.ShardID, readReservation func() (*api.Reservation, error),
) (*api.Reservation, error) {
	turns := l.turnsAt(shard)
	<-turns
	defer addTurns(turns, 1)
	if err := l.checkRoom(); err != nil {
		return nil, err
	}
	r, err := readReservation()
	if _, isNotFound := errors.AsType[*router.Rejection](err); isNotFound {
		l.addMissingResult(turns)
	}
	if err != nil {
		return nil, err
	}
	if err := l.addResult(r, turns); err != nil {
		return nil, err
	}
	return r, nil
}

func (l *readBatchLimits) turnsAt(shard allocator.ShardID) chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.turns[shard] == nil {
		l.turns[shard] = make(chan struct{}, maxParallelBatchItems)
		addTurns(l.turns[shard], initialParallelReads)
	}
	return l.turns[shard]
}

// addTurns lets up to n further reads start.
func addTurns(turns chan<- struct{}, n int) {
	for range n {
		select {
		case turns <- struct{}{}:
		default:
		}
	}
}

func (l *readBatchLimits) checkRoom() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.errFull
}

// addResult counts a result and claims its memory, unless the response has no room. It adds to turns while all results
// are small.
func (l *readBatchLimits) addResult(r *api.Reservation, turns chan<- struct{}) error {
	size := estimateJSONBytes(r)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.errFull == nil && l.responseBytes+size > maxUnclaimedResponseBytes {
		l.errFull = l.call.claimResponseMemory(l.responseBytes + size)
	}
	if l.errFull != nil {
		return l.errFull
	}
	l.responseBytes += size
	l.lines += len(r.Lines)
	if l.lines >= maxLinesPerReadBatch {
		l.errFull = errResponseFull
	}
	l.hasLargeResult = l.hasLargeResult || len(r.Lines) > maxTruncatedLines
	if !l.hasLargeResult {
		addTurns(turns, readsAddedPerSmallResult)
	}
	return nil
}

// addMissingResult is like addResult for a reservation that does not exist.
func (l *readBatchLimits) addMissingResult(turns chan<- struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hasLargeResult {
		addTurns(turns, readsAddedPerSmallResult)
	}
}

// estimateJSONBytes returns a little more than the size of a typical result with the given reservation.
func estimateJSONBytes(r *api.Reservation) int {
	size := typicalResultBytes
	for _, list := range [][]api.Line{r.Lines, r.Shipped, r.Returned, r.Unshipped, r.Backordered} {
		for i := range list {
			size += jsonBytesPerLine + len(list[i].SKU)
		}
	}
	return size
}
