package peernet

import "time"

const (
	// maxQueuedBytes limits the data that is queued for a peer that does not read. It applies separately to short
	// frames and to long messages.
	maxQueuedBytes = 64 << 20

	// longQueueBytes is the size of the short frames from which a queue counts as long. A link of 1 Gbit/s needs about
	// 35 ms for them.
	longQueueBytes = maxQueuedBytes / 16

	// maxReusedBufferSize is the capacity of the largest write buffer that is reused.
	maxReusedBufferSize = 1 << 20
)

// writeQueue holds the frames that are waiting to be written to a connection. It is not safe for concurrent use.
type writeQueue struct {
	frames           []byte      // encoded frames for the next write
	longMessages     [][]byte    // messages to send in fragments, oldest first
	longMessageBytes int         // unsent bytes in longMessages
	nextWriteSeq     uint64      // sequence number of the next write
	timer            *time.Timer // sends delayed frames; nil until needed
	flushScheduled   bool        // timer is running
}

// add adds a frame to the next write.
func (q *writeQueue) add(h Header, m Message) { q.frames = AppendFrame(q.frames, h, m) }

// addLongMessage queues an encoded frame whose body exceeds maxFrameBodyLen, to be sent in fragments.
func (q *writeQueue) addLongMessage(frame []byte) {
	q.longMessages = append(q.longMessages, frame)
	q.longMessageBytes += len(frame)
}

// isLong reports whether the short frames exceed longQueueBytes.
func (q *writeQueue) isLong() bool { return len(q.frames) > longQueueBytes }

// isFull reports whether the queue exceeds maxQueuedBytes.
func (q *writeQueue) isFull() bool {
	return len(q.frames) > maxQueuedBytes || q.longMessageBytes > maxQueuedBytes
}

// takeNextWrite returns the data for the next write: all short frames, followed by one fragment of a long message.
// The queue uses spare as its next buffer.
func (q *writeQueue) takeNextWrite(spare []byte) []byte {
	b := q.frames
	if len(q.longMessages) > 0 {
		b = q.appendFragment(b)
	}
	if len(b) > 0 {
		q.nextWriteSeq++
	}
	q.frames = spare
	return b
}

// appendFragment appends the next fragment of the oldest long message to b, and removes that fragment from the
// queue.
func (q *writeQueue) appendFragment(b []byte) []byte {
	rest := q.longMessages[0]
	fragment := rest[:min(len(rest), maxFrameBodyLen)]
	rest = rest[len(fragment):]
	q.longMessageBytes -= len(fragment)
	q.longMessages[0] = rest
	if len(rest) == 0 {
		q.longMessages[0] = nil
		q.longMessages = q.longMessages[1:]
	}
	header := Header{Kind: kindFragment, CallID: uint64(len(rest))}
	return append(header.appendTo(b, len(fragment)), fragment...)
}

// scheduleFlush calls send at the next wall-clock multiple of delay, unless a call is already scheduled. That time
// is the same for all connections, so one wake-up of the process serves many of them.
func (q *writeQueue) scheduleFlush(delay time.Duration, send func()) {
	if q.flushScheduled {
		return
	}
	q.flushScheduled = true
	wait := delay - time.Duration(time.Now().UnixNano())%delay
	if q.timer != nil {
		q.timer.Reset(wait)
		return
	}
	q.timer = time.AfterFunc(wait, send)
}

// discard drops the queued frames and stops the timer.
func (q *writeQueue) discard() {
	q.frames, q.longMessages = nil, nil
	if q.timer != nil {
		q.timer.Stop()
	}
}
