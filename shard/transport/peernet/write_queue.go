package peernet

import "time"

const (
	// maxQueuedBytes limits the data waiting for a node that does not read.
	maxQueuedBytes = 64 << 20

	// maxReusedBufferSize is the largest buffer that is reused.
	maxReusedBufferSize = 1 << 20
)

// writeQueue has the frames that wait to be written. It is not safe for concurrent use.
type writeQueue struct {
	frames        []byte      // frames that leave with the next write
	largeMessages [][]byte    // messages to send in pieces, oldest first
	largeBytes    int         // bytes of large
	writeSeq      uint64      // number of the next write
	timer         *time.Timer // sends delayed frames; nil until needed
	armed         bool        // timer is running
}

// add adds a frame to the next write.
func (q *writeQueue) add(h Header, m Message) { q.frames = AppendFrame(q.frames, h, m) }

// addLarge adds a frame that is longer than a write may be.
func (q *writeQueue) addLarge(frame []byte) {
	q.largeMessages = append(q.largeMessages, frame)
	q.largeBytes += len(frame)
}

// isFull reports whether too much is waiting.
func (q *writeQueue) isFull() bool {
	return len(q.frames) > maxQueuedBytes || q.largeBytes > maxQueuedBytes
}

// next returns the data for the next write, and keeps spare for the one after it: all short
// messages, then one piece of a long one.
func (q *writeQueue) next(spare []byte) []byte {
	b := q.frames
	if len(q.largeMessages) > 0 {
		b = q.appendFragment(b)
	}
	if len(b) > 0 {
		q.writeSeq++
	}
	q.frames = spare
	return b
}

func (q *writeQueue) appendFragment(b []byte) []byte {
	rest := q.largeMessages[0]
	fragment := rest[:min(len(rest), maxBodyLen)]
	rest = rest[len(fragment):]
	q.largeBytes -= len(fragment)
	if q.largeMessages[0] = rest; len(rest) == 0 {
		q.largeMessages[0] = nil
		q.largeMessages = q.largeMessages[1:]
	}
	return append(Header{Kind: kindFragment, Call: uint64(len(rest))}.appendTo(b, len(fragment)), fragment...)
}

// scheduleFlush calls send at the next multiple of delay, unless it is going to be called anyway. That time
// is the same for all connections, so that one wake-up of the process serves many.
func (q *writeQueue) scheduleFlush(delay time.Duration, send func()) {
	if q.armed {
		return
	}
	q.armed = true
	wait := delay - time.Duration(time.Now().UnixNano())%delay
	if q.timer != nil {
		q.timer.Reset(wait)
		return
	}
	q.timer = time.AfterFunc(wait, send)
}

// discard forgets what waits.
func (q *writeQueue) discard() {
	q.frames, q.largeMessages = nil, nil
	if q.timer != nil {
		q.timer.Stop()
	}
}
