//go:build !nethttp

package eventloop

import (
	"net"
	"net/http"
	"testing"
)

// emptyLines is a stream on which every read returns an empty line, like a client that sends each in a TLS record.
type emptyLines struct {
	net.Conn
	left int
}

func (s *emptyLines) Read(p []byte) (int, error) {
	if s.left == 0 {
		return 0, errWouldBlock
	}
	s.left--
	return copy(p, "\r\n"), nil
}

// TestConnectionYields checks that a connection with plenty of input lets the loop serve others, and continues later.
func TestConnectionYields(t *testing.T) {
	l, err := newLoop(&loopServer{http: new(http.Server)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.poller.close()
	const records = 3 * maxReadsPerTurn
	stream := &emptyLines{left: records}
	c := &conn{loop: l, stream: stream, socket: new(socket)}

	c.readAndServe()
	if got := records - stream.left; got != maxReadsPerTurn {
		t.Fatalf("the connection made %d reads in one turn, want %d", got, maxReadsPerTurn)
	}
	for len(l.tasks) > 0 {
		tasks := l.tasks
		l.tasks = nil
		l.runTasks(tasks)
	}
	if stream.left != 0 {
		t.Errorf("%d records were never read, want 0", stream.left)
	}
}
