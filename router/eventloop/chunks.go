package eventloop

import "errors"

var errMalformedChunks = errors.New("malformed chunked encoding")

// chunkScanner finds the end of a chunked body while its bytes are forwarded or decoded. Like parseHead, it requires
// CR LF line endings. The zero value is at the start of a body.
type chunkScanner struct {
	state chunkState
	size  uint64 // The size of the current chunk, or its remaining bytes.
	// The length so far of the chunk's size and extension, or of all trailers.
	framingLen int
}

// chunkState is the part of a chunked body that the scanner expects next.
type chunkState uint8

const (
	chunkSize chunkState = iota
	chunkExtension
	chunkSizeLF
	chunkData
	chunkDataCR
	chunkDataLF
	trailerStart // The start of a trailer line, or of the final empty line.
	trailerName
	trailerValue
	trailerLF
	lastLF
	chunksEnd
)

const (
	maxChunkSizeDigits = 15 // This many hexadecimal digits exceed the size of any body.
	// maxExtensionOrTrailerBytes limits the length of a chunk's extension, and of all trailers. The server ignores
	// both.
	maxExtensionOrTrailerBytes = 1024
)

// scan returns how many bytes of b belong to the body. The body has ended if the result is less than len(b), or if
// c.state is chunksEnd.
func (c *chunkScanner) scan(b []byte) (n int, err error) {
	for n < len(b) && c.state != chunksEnd {
		if c.state == chunkData {
			n += c.scanData(len(b) - n)
			continue
		}
		if !c.scanFramingByte(b[n]) {
			return n, errMalformedChunks
		}
		n++
	}
	return n, nil
}

// scanData processes the data of the current chunk. It returns how many of the available bytes belong to the chunk.
func (c *chunkScanner) scanData(available int) int {
	n := min(uint64(available), c.size)
	c.size -= n
	if c.size == 0 {
		c.state = chunkDataCR
	}
	return int(n)
}

// scanFramingByte processes a byte outside the chunks' data. It returns false if the byte is invalid.
func (c *chunkScanner) scanFramingByte(char byte) bool {
	switch c.state {
	case chunkSize:
		return c.scanSizeByte(char)
	case chunkExtension, trailerValue:
		if char == '\r' {
			c.state++
			return true
		}
		c.framingLen++
		return c.framingLen <= maxExtensionOrTrailerBytes && charClasses[char]&headerValueChar != 0
	case chunkSizeLF:
		c.framingLen = 0
		c.state = chunkData
		if c.size == 0 {
			c.state = trailerStart
		}
		return char == '\n'
	case chunkDataCR:
		c.state = chunkDataLF
		return char == '\r'
	case chunkDataLF:
		c.state = chunkSize
		return char == '\n'
	case trailerStart:
		c.state = trailerName
		if char == '\r' {
			c.state = lastLF
			return true
		}
		return charClasses[char]&tokenChar != 0
	case trailerName:
		if char == ':' {
			c.state = trailerValue
			return true
		}
		c.framingLen++
		return c.framingLen <= maxExtensionOrTrailerBytes && charClasses[char]&tokenChar != 0
	case trailerLF:
		c.state = trailerStart
		return char == '\n'
	default: // lastLF
		c.state = chunksEnd
		return char == '\n'
	}
}

// scanSizeByte processes a digit of a chunk's size, or the byte that ends the size. It returns false if the byte is
// invalid.
func (c *chunkScanner) scanSizeByte(char byte) bool {
	var value byte
	switch {
	case char >= '0' && char <= '9':
		value = char - '0'
	case char|0x20 >= 'a' && char|0x20 <= 'f':
		value = char | 0x20 - 'a' + 10
	case char == ';' && c.framingLen > 0:
		c.state = chunkExtension
		return true
	case char == '\r' && c.framingLen > 0:
		c.state = chunkSizeLF
		return true
	default:
		return false
	}
	if c.framingLen == 0 {
		c.size = 0
	}
	c.framingLen++
	c.size = c.size<<4 | uint64(value)
	return c.framingLen <= maxChunkSizeDigits
}

// bodyStatus says whether a loop can serve a request with the input that has arrived.
type bodyStatus uint8

const (
	bodyComplete     bodyStatus = iota
	bodyIncomplete              // The loop waits for more input.
	bodyNeedsNetHTTP            // The loop lends the connection, whatever input follows.
)

// decodeChunks decodes the chunked body at the start of b into buf. If the body is complete, it returns the decoded
// body and the number of bytes that it takes in b. It does not change b, which net/http may still have to read.
//
// It returns bodyNeedsNetHTTP if the body is malformed, has an extension or a trailer, or is longer than buf while
// still encoded. It uses chunkScanner, so a request ends at the same byte whether a loop serves it or lends it.
func decodeChunks(buf, b []byte) (body []byte, n int, status bodyStatus) {
	b = b[:min(len(b), len(buf))]
	body = buf[:0]
	var c chunkScanner
	for c.state != chunksEnd {
		switch {
		case n == len(buf), c.state == chunkData && c.size > uint64(len(buf)-n):
			return nil, 0, bodyNeedsNetHTTP
		case n == len(b):
			return nil, 0, bodyIncomplete
		case c.state == chunkData:
			size := c.scanData(len(b) - n)
			body = append(body, b[n:n+size]...)
			n += size
		default:
			isValid := c.scanFramingByte(b[n])
			if !isValid || c.state == chunkExtension || c.state == trailerName {
				return nil, 0, bodyNeedsNetHTTP
			}
			n++
		}
	}
	return body, n, bodyComplete
}
