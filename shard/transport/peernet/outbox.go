package peernet

import "time"

const (
	// maxUnsent limits the data waiting for a node that does not read.
	maxUnsent = 64 << 20

	// maxSpare is the largest buffer that is reused.
	maxSpare = 1 << 20
)

// outbox has the frames that wait to be written. It is not safe for concurrent use.
type outbox struct {
	short  []byte      // frames that leave with the next write
	large  [][]byte    // messages to send in pieces, oldest first
	unsent int         // bytes of large
	batch  uint64      // number of the next write
	timer  *time.Timer // sends delayed frames; nil until needed
	armed  bool        // timer is running
}

// add adds a frame to the next write.
func (o *outbox) add(h Header, m Message) { o.short = AppendFrame(o.short, h, m) }

// addLarge adds a frame that is longer than a write may be.
func (o *outbox) addLarge(frame []byte) {
	o.large = append(o.large, frame)
	o.unsent += len(frame)
}

// full reports whether too much is waiting.
func (o *outbox) full() bool { return len(o.short) > maxUnsent || o.unsent > maxUnsent }

// next returns the data for the next write, and keeps spare for the one after it: all short
// messages, then one piece of a long one.
func (o *outbox) next(spare []byte) []byte {
	b := o.short
	if len(o.large) > 0 {
		b = o.appendPiece(b)
	}
	if len(b) > 0 {
		o.batch++
	}
	o.short = spare
	return b
}

func (o *outbox) appendPiece(b []byte) []byte {
	rest := o.large[0]
	piece := rest[:min(len(rest), maxBody)]
	rest = rest[len(piece):]
	o.unsent -= len(piece)
	if o.large[0] = rest; len(rest) == 0 {
		o.large[0] = nil
		o.large = o.large[1:]
	}
	return append(Header{Kind: kindPiece, Call: uint64(len(rest))}.appendTo(b, len(piece)), piece...)
}

// within calls send at the next multiple of delay, unless it is going to be called anyway. That time
// is the same for all connections, so that one wake-up of the process serves many.
func (o *outbox) within(delay time.Duration, send func()) {
	if o.armed {
		return
	}
	o.armed = true
	wait := delay - time.Duration(time.Now().UnixNano())%delay
	if o.timer != nil {
		o.timer.Reset(wait)
		return
	}
	o.timer = time.AfterFunc(wait, send)
}

// drop forgets what waits.
func (o *outbox) drop() {
	o.short, o.large = nil, nil
	if o.timer != nil {
		o.timer.Stop()
	}
}
