package eventloop

// These constants describe the framing of HTTP/2 (RFC 9113, sections 3.4, 4.1 and 6).
const (
	clientPrefaceBytes = 24
	frameHeaderBytes   = 9

	frameHeaders      = 0x1
	framePing         = 0x6
	frameGoAway       = 0x7
	frameContinuation = 0x9

	flagAck        = 0x1
	flagEndHeaders = 0x4
)

// ping is a PING frame. net/http ignores its acknowledgment.
var ping = []byte{
	0, 0, 8, framePing, 0, 0, 0, 0, 0, // The length, the type, no flags and stream 0.
	0, 0, 0, 0, 0, 0, 0, 0,
}

// advanceGoAway is a GOAWAY frame that asks the client to send no further requests, but rejects none that are on their
// way (RFC 9113, section 6.8).
var advanceGoAway = []byte{
	0, 0, 8, frameGoAway, 0, 0, 0, 0, 0, // The length, the type, no flags and stream 0.
	0x7f, 0xff, 0xff, 0xff, // The last stream that the server may process is the highest possible one.
	0, 0, 0, 0, // NO_ERROR
}

// frameScanner follows the boundaries in a sequence of HTTP/2 frames.
type frameScanner struct {
	header            [frameHeaderBytes]byte
	headerBytes       int // The part of header that has been seen.
	payloadBytesLeft  int
	needsContinuation bool // No other frame may follow before the header fields are complete.
	hasFrame          bool // No frame may precede the first one, which is SETTINGS.
	hasGoAway         bool
}

// scan advances over the next bytes of the sequence, and reports whether they acknowledge a PING.
func (s *frameScanner) scan(b []byte) (hasPingAck bool) {
	for len(b) > 0 {
		skipped := min(len(b), s.payloadBytesLeft)
		s.payloadBytesLeft -= skipped
		copied := copy(s.header[s.headerBytes:], b[skipped:])
		s.headerBytes += copied
		b = b[skipped+copied:]
		if s.headerBytes < frameHeaderBytes {
			break
		}
		s.headerBytes = 0
		s.payloadBytesLeft = int(s.header[0])<<16 | int(s.header[1])<<8 | int(s.header[2])
		kind, flags := s.header[3], s.header[4]
		s.needsContinuation = (kind == frameHeaders || kind == frameContinuation) && flags&flagEndHeaders == 0
		s.hasFrame = true
		s.hasGoAway = s.hasGoAway || kind == frameGoAway
		hasPingAck = hasPingAck || kind == framePing && flags&flagAck != 0
	}
	return hasPingAck
}

// isBetweenFrames reports whether a frame can be inserted at the current position.
func (s *frameScanner) isBetweenFrames() bool {
	return s.hasFrame && s.headerBytes == 0 && s.payloadBytesLeft == 0 && !s.needsContinuation
}
