package eventloop

import "errors"

var errChunks = errors.New("malformed chunked encoding")

// chunkScanner finds the end of a chunked body while its bytes are forwarded. Like parseHead, it requires CR LF
// line endings. The zero value is at the start of a body.
type chunks struct {
	part chunkPart
	size uint64 // The size of the current chunk, or its remaining bytes.
	// The length so far of the chunk's size and extension, or of all trailers.
	chars int
}

// chunkState is the part of a chunked body that the scanner expects next.
type chunkPart uint8

const (
	chunkSize chunkPart = iota
	chunkExtension
	chunkSizeLF
	chunkData
	chunkDataCR
	chunkDataLF
	trailerStart // The start of a trailer line, or of the final empty line.
	trailerName
	trailerLine
	trailerLF
	lastLF
	chunksEnd
)

const (
	maxSizeDigits = 15 // This many hexadecimal digits exceed the size of any body.
	// maxIgnoredBytes limits the length of a chunk's extension, and of all trailers. The server ignores both.
	maxUseless = 1024
)

// scan returns how many bytes of b belong to the body. The body has ended if the result is less than len(b), or if
// c.state is chunksEnd.
func (c *chunks) take(b []byte) (n int, err error) {
	for n < len(b) && c.part != chunksEnd {
		if c.part == chunkData {
			step := min(uint64(len(b)-n), c.size)
			n += int(step)
			c.size -= step
			if c.size == 0 {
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

// scanFramingByte processes a byte outside the chunks' data. It returns false if the byte is invalid.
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
		c.part = chunkData
		if c.size == 0 {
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
		c.part = trailerName
		if char == '\r' {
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

// scanSizeByte processes a digit of a chunk's size, or the byte that ends the size. It returns false if the byte is
// invalid.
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
