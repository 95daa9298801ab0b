package eventloop

import (
	"strings"
	"testing"
)

// TestDecodeChunks checks which bodies a loop decodes, waits for, and leaves to net/http.
func TestDecodeChunks(t *testing.T) {
	const limit = 32
	for _, row := range []struct {
		name, encoded, body string
		status              bodyStatus
	}{
		{"empty", "0\r\n\r\n", "", bodyComplete},
		{"several chunks", "1\r\na\r\n0A\r\n0123456789\r\n00\r\n\r\n", "a0123456789", bodyComplete},
		{"data like the last chunk", "5\r\n0\r\n\r\n\r\n0\r\n\r\n", "0\r\n\r\n", bodyComplete},
		{"at the limit", "15\r\n" + strings.Repeat("x", 21) + "\r\n0\r\n\r\n", strings.Repeat("x", 21), bodyComplete},
		{"no input", "", "", bodyIncomplete},
		{"part of the data", "2\r\na", "", bodyIncomplete},
		{"no final line", "1\r\na\r\n0\r\n", "", bodyIncomplete},
		{"over the limit", "16\r\n" + strings.Repeat("x", 22) + "\r\n0\r\n\r\n", "", bodyNeedsNetHTTP},
		{"announced size over the limit", "20\r\n", "", bodyNeedsNetHTTP},
		{"largest size", "fffffffffffffff\r\n", "", bodyNeedsNetHTTP},
		{"overflowing size", "10000000000000001\r\na\r\n0\r\n\r\n", "", bodyNeedsNetHTTP},
		{"extension", "1;a\r\nx\r\n0\r\n\r\n", "", bodyNeedsNetHTTP},
		{"extension of the last chunk", "0;\r\n\r\n", "", bodyNeedsNetHTTP},
		{"trailer", "0\r\nA: b\r\n\r\n", "", bodyNeedsNetHTTP},
		{"space after the size", "1 \r\nx\r\n0\r\n\r\n", "", bodyNeedsNetHTTP},
		{"no size", "\r\n\r\n", "", bodyNeedsNetHTTP},
		{"too much data", "1\r\nxy\r\n0\r\n\r\n", "", bodyNeedsNetHTTP},
		{"LF after the size", "1\nx\r\n0\r\n\r\n", "", bodyNeedsNetHTTP},
		{"LF after the data", "1\r\nx\n0\r\n\r\n", "", bodyNeedsNetHTTP},
		{"LF at the end", "0\r\n\n", "", bodyNeedsNetHTTP},
		{"CR at the end", "0\r\n\rG", "", bodyNeedsNetHTTP},
	} {
		input, wantLength := row.encoded, 0
		if row.status == bodyComplete {
			input += "GET / HTTP/1.1\r\n"
			wantLength = len(row.encoded)
		}
		body, n, status := decodeChunks(make([]byte, limit), []byte(input))
		if string(body) != row.body || n != wantLength || status != row.status {
			t.Errorf("%s: decodeChunks returned %q, %d, %d, want %q, %d, %d", row.name, body, n, status, row.body, wantLength, row.status)
		}
	}
}

// TestDecodeChunksDoesNotAllocate checks that a chunked reservation needs no more allocations than any other.
func TestDecodeChunksDoesNotAllocate(t *testing.T) {
	buf, input := make([]byte, 64), []byte("1\r\na\r\n2\r\nbc\r\n0\r\n\r\n")
	if got := testing.AllocsPerRun(10, func() { decodeChunks(buf, input) }); got != 0 {
		t.Errorf("decodeChunks made %v allocations, want 0", got)
	}
}
