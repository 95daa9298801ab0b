package input

import "bytes"

// These constants limit the documents that isPlainJSON accepts.
const (
	maxPlainDepth  = 8
	maxPlainFields = 12 // The limit applies to each object.
)

// isPlainJSON reports whether a body is valid JSON of the kind that nearly all clients send: ASCII strings without
// escapes, whole numbers, booleans, and small objects without repeated names. It is several times faster than a
// complete validation. False does not mean that the body is invalid.
func isPlainJSON(body []byte) bool {
	s := plainScanner{text: body}
	if !s.value(0) {
		return false
	}
	s.peek()
	return s.offset == len(body)
}

// plainScanner reads plain JSON. Its methods return false if the text is anything else.
type plainScanner struct {
	text   []byte
	offset int
}

// peek skips white space and returns the next byte, or 0 at the end.
func (s *plainScanner) peek() byte {
	for ; s.offset < len(s.text); s.offset++ {
		if c := s.text[s.offset]; c != ' ' && c != '\n' && c != '\r' && c != '\t' {
			return c
		}
	}
	return 0
}

// accept skips white space and the given delimiter, if that comes next.
func (s *plainScanner) accept(delimiter byte) bool {
	if s.peek() != delimiter {
		return false
	}
	s.offset++
	return true
}

func (s *plainScanner) value(depth int) bool {
	switch s.peek() {
	case '"':
		_, ok := s.quoted()
		return ok
	case '{':
		return depth < maxPlainDepth && s.object(depth+1)
	case '[':
		return depth < maxPlainDepth && s.array(depth+1)
	case 't':
		return s.literal("true")
	case 'f':
		return s.literal("false")
	default:
		return s.wholeNumber()
	}
}

func (s *plainScanner) object(depth int) bool {
	s.offset++
	if s.accept('}') {
		return true
	}
	var names [maxPlainFields][]byte
	for count := range names {
		name, ok := s.quoted()
		if !ok || !s.accept(':') || !s.value(depth) {
			return false
		}
		for _, earlier := range names[:count] {
			if bytes.Equal(earlier, name) {
				return false
			}
		}
		names[count] = name
		if !s.accept(',') {
			return s.accept('}')
		}
	}
	return false
}

func (s *plainScanner) array(depth int) bool {
	s.offset++
	if s.accept(']') {
		return true
	}
	for s.value(depth) {
		if !s.accept(',') {
			return s.accept(']')
		}
	}
	return false
}

// quoted reads a string and returns its content.
func (s *plainScanner) quoted() ([]byte, bool) {
	if !s.accept('"') {
		return nil, false
	}
	rest := s.text[s.offset:]
	for i, c := range rest {
		if c == '"' {
			s.offset += i + 1
			return rest[:i], true
		}
		if c < ' ' || c > '~' || c == '\\' {
			break
		}
	}
	return nil, false
}

func (s *plainScanner) literal(word string) bool {
	if !bytes.HasPrefix(s.text[s.offset:], []byte(word)) {
		return false
	}
	s.offset += len(word)
	return true
}

// wholeNumber reads digits without a leading zero. The caller rejects a fraction or an exponent after them.
func (s *plainScanner) wholeNumber() bool {
	start := s.offset
	for s.offset < len(s.text) && s.text[s.offset] >= '0' && s.text[s.offset] <= '9' {
		s.offset++
	}
	digits := s.offset - start
	return digits == 1 || digits > 1 && s.text[start] != '0'
}
