package clients

import (
	"fmt"
	"net/http"
	"testing"

	"stockade/internal/testutil/testseed"
)

// TestPythonReadsResponsesLikeStandardLibrary compares the client's reader of response heads with that of http.client,
// for ordinary, unusual and randomly damaged responses that arrive in pieces of several sizes.
func TestPythonReadsResponsesLikeStandardLibrary(t *testing.T) {
	t.Parallel()
	const script = `
import io, itertools, random
from http.client import HTTPException, HTTPResponse
from stockade.response import Response

class Socket:
    def __init__(self, data, piece_size):
        self.file = io.BufferedReader(io.BytesIO(data), piece_size)
    def makefile(self, mode):
        return self.file

def read(reader, data, piece_size, method):
    response = reader(Socket(data, piece_size), method=method)
    try:
        response.begin()
        head = response.version, response.status, response.reason, response.getheaders(), response.will_close
        return head, response.length, response.read()
    except HTTPException as error:
        return type(error)

def compare(*case):
    got, want = read(Response, *case), read(HTTPResponse, *case)
    assert got == want, f"the response {case} is read as {got}, want {want}"

status_lines = [
    "HTTP/1.1 200 OK", "HTTP/1.1 409 Conflict ", "HTTP/1.1 200 ", "HTTP/1.1 200", "HTTP/1.0 200 OK", "HTTP/1.1 204 No Content",
    "HTTP/1.1 304 Not Modified", "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 Created", "HTTP/1.1 103 Early Hints", "SSH-2.0",
]
headers = [
    "Content-Length: 2", "content-length: 0", "Content-Length: 99", "Content-Length: -1", "Content-Length: 2 ",
    "Transfer-Encoding: chunked", "Connection: Close", "Connection: keep-alive", "Request-Id: a: b", "Empty:",
    "Folded: a\r\n b", "Spaced:  a", "Latin: \xe9", "Bare: a\nContent-Length: 1", "No colon", "\r\n".join(["Many: a"] * 100),
]
for status_line, first, second in itertools.product(status_lines, headers, headers[:8]):
    data = f"{status_line}\r\n{first}\r\n{second}\r\n\r\n2\r\n{{}}\r\n0\r\n\r\n".encode("latin-1")
    for case in (data, 8192, "POST"), (data, 8192, "HEAD"), (data, 40, "POST"), (data[:40], 8192, "POST"):
        compare(*case)

# These heads are at the limits of http.client and of int. Since Python 3.14, a socket's buffer can hold each of them.
for lines in ["Many: a"] * 98, ["Many: a"] * 99, ["Long: " + "a" * 65536], ["Content-Length: " + "0" * 5000]:
    compare("\r\n".join(["HTTP/1.1 200 OK", *lines, "Content-Length: 2", "", "{}"]).encode(), 128 << 10, "POST")

chance = random.Random(SEED)
insertions = [b"", b"\r\n", b"\r\n ", *(bytes([byte]) for byte in b"\r\n\t\0\x0b\x1c\x7f\x85\xb2 :,+-_04a")]
for _ in range(3000):
    lines = chance.sample(["Content-Length: 2", "Request-Id: a", chance.choice(headers[:9])], 3)
    data = bytearray("\r\n".join(["HTTP/1.1 200 OK", *lines, "", "{}"]).encode())
    for _ in range(chance.randint(1, 2)):
        at = chance.randrange(len(data))
        data[at:at + chance.randint(0, 2)] = chance.choice(insertions)
    compare(bytes(data), 8192, "POST")

ordinary = Response(Socket(b"HTTP/1.1 201 Created\r\nContent-Length: 2\r\n\r\n{}", 8192), method="POST")
assert ordinary._begin_plain(), "an ordinary response needs the email parser"
`
	runPython(t, fmt.Sprint("SEED = ", testseed.Seed(t), script), http.NotFound)
}
