package client

import (
	"unicode/utf8"

	"stockade/router/api"
)

// These constants decide which calls are too large for a batch. A large call gets a request of its own, so that it
// does not delay small calls, and so that a full batch stays within the server's limits on lines and bytes.
const (
	// maxBatchedLines is the largest number of lines that a call in a batch can have.
	maxBatchedLines = 32
	// maxBatchedBytes is a call's share of the 4 MiB that the server accepts for a batch.
	maxBatchedBytes = (4 << 20) / maxBatchSize
	// maxLargeRequestsInFlight limits the concurrent requests of large calls. Further calls wait.
	maxLargeRequestsInFlight = 8
)

// These constants give an upper bound on the size of a call in JSON, without encoding the call.
const (
	maxJSONBytesPerTextByte = len(`\u0000`)
	maxJSONBytesPerText     = len(`"",`)
	maxJSONBytesPerLine     = 160 // The field names and numbers of a line.
	maxJSONBytesPerCall     = 512 // The field names, numbers and times of a call.
)

// callSize is the size of a call as an item of a batch. Every string of the call must be added to it.
type callSize struct {
	lines int
	bytes int // An upper bound, excluding maxJSONBytesPerCall.
	// Invalid UTF-8 is the only content that JSON cannot encode. It would make the encoding of a whole batch fail.
	hasInvalidUTF8 bool
}

func (s *callSize) addTexts(texts ...string) {
	for _, text := range texts {
		s.bytes += maxJSONBytesPerText + maxJSONBytesPerTextByte*len(text)
		s.hasInvalidUTF8 = s.hasInvalidUTF8 || !utf8.ValidString(text)
	}
}

func (s *callSize) addLines(lines []api.Line) {
	s.lines += len(lines)
	for i := range lines {
		s.bytes += maxJSONBytesPerLine
		s.addTexts(lines[i].SKU, lines[i].RestockSKU)
		if lines[i].AnyOf != nil {
			s.addTexts(*lines[i].AnyOf...)
		}
	}
}

func (s *callSize) fitsInBatch() bool {
	return !s.hasInvalidUTF8 && s.lines <= maxBatchedLines && maxJSONBytesPerCall+s.bytes <= maxBatchedBytes
}

// sendAlone makes one attempt of a call that does not fit in a batch, with a request of its own. Such a call is
// normally large, so it counts toward maxLargeRequestsInFlight.
func (b *batcher[T]) sendAlone(k *call, value T) (attemptResult, *api.Reservation) {
	r, err := b.builder.singleRequest(value)
	if err != nil {
		return attemptResult{outcome: outcomeUnencodable, err: err}, nil
	}
	select {
	case b.client.largeRequestSlots <- struct{}{}:
		defer func() { <-b.client.largeRequestSlots }()
	case <-k.ctx.Done():
		return attemptResult{outcome: outcomeNotExecuted, err: k.ctx.Err()}, nil
	}
	if err := k.abortReason(); err != nil { // The client may have been closed during the wait.
		return attemptResult{outcome: outcomeNotExecuted, err: err}, nil
	}
	r.timeout = k.nextAttemptTimeout()
	return k.sendForReservation(r)
}
