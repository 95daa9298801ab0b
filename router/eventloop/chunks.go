package eventloop

import "errors"

var errChunks = errors.New("malformed chunked encoding")

// chunks finds the end of a chunked body while its bytes are forwarded. Like parseHead it
// requires CR LF. The zero value is at the start of a body.
type chunks struct {
	part  chunkPart
	size  uint64 // of the chunk, or its remaining bytes
	chars int    // length of the chunk's size and extension, or of all trailers
}

// chunkPart is a position within a chunked body.
type chunkPart uint8

const (
	chunkSize chunkPart = iota
	chunkExtension
	chunkSizeLF
	chunkData
	chunkDataCR
	chunkDataLF
	trailerStart // of a line
	trailerName
	trailerLine
	trailerLF
	lastLF
	chunksEnd
)

const (
	maxSizeDigits = 15 // more than any body has
	// maxUseless limits ignored data: a chunk's extension, and the trailers.
	maxUseless = 1024
)

// take returns how many bytes of b belong to the body. The body has ended if that is less
// than len(b), or if c.part is chunksEnd.
func (c *chunks) take(b []byte) (n int, err error) {
	for n < len(b) && c.part != chunksEnd {
		if c.part == chunkData {
			step := min(uint64(len(b)-n), c.size)
			n += int(step)
			if c.size -= step; c.size == 0 {
				c.part = chunkDataCR
			}
			continue
		}
		if !c.next(b[n]) {
			return n, errChunks
		}
		n++
	}
	return n, nil
}

// next processes a byte outside of the data; false if it is invalid.
func (c *chunks) next(char byte) bool {
	switch c.part {
	case chunkSize:
		return c.digit(char)
	case chunkExtension, trailerLine:
		if char == '\r' {
			c.part++
			return true
		}
		c.chars++
		return c.chars <= maxUseless && classes[char]&isText != 0
	case chunkSizeLF:
		c.chars = 0
		if c.part = chunkData; c.size == 0 {
			c.part = trailerStart
		}
		return char == '\n'
	case chunkDataCR:
		c.part = chunkDataLF
		return char == '\r'
	case chunkDataLF:
		c.part = chunkSize
		return char == '\n'
	case trailerStart:
		if c.part = trailerName; char == '\r' {
			c.part = lastLF
			return true
		}
		return classes[char]&isToken != 0
	case trailerName:
		if char == ':' {
			c.part = trailerLine
			return true
		}
		c.chars++
		return c.chars <= maxUseless && classes[char]&isToken != 0
	case trailerLF:
		c.part = trailerStart
		return char == '\n'
	default: // lastLF
		c.part = chunksEnd
		return char == '\n'
	}
}

// digit processes a byte of a chunk's size, or the one after it.
func (c *chunks) digit(char byte) bool {
	var value byte
	switch {
	case char >= '0' && char <= '9':
		value = char - '0'
	case char|0x20 >= 'a' && char|0x20 <= 'f':
		value = char | 0x20 - 'a' + 10
	case char == ';' && c.chars > 0:
		c.part = chunkExtension
		return true
	case char == '\r' && c.chars > 0:
		c.part = chunkSizeLF
		return true
	default:
		return false
	}
	if c.chars == 0 {
		c.size = 0
	}
	c.chars++
	c.size = c.size<<4 | uint64(value)
	return c.chars <= maxSizeDigits
}
