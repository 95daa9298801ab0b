//go:build !nethttp

package eventloop

import (
	"bufio"
	"container/list"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/await"
)

// pathClasses gives a test handler classes that depend on the end of the path.
type pathClasses struct{}

func (pathClasses) Class(_, path string) allocator.Class {
	switch {
	case strings.HasSuffix(path, "/confirm"):
		return allocator.ClassAction
	case strings.HasSuffix(path, "/reserve"):
		return allocator.ClassDemand
	}
	return allocator.ClassRead
}

// TestBacklogShedsByDelay offers constant loads, in multiples of what the loop can start.
func TestBacklogShedsByDelay(t *testing.T) {
	for _, row := range []struct {
		load     [2]float64 // The loads of reads and of new demand.
		wantShed [2]bool
	}{
		{[2]float64{0.5, 0.5}, [2]bool{false, false}},
		{[2]float64{0.75, 0.75}, [2]bool{true, false}},
		{[2]float64{0.25, 1.5}, [2]bool{true, true}},
		{[2]float64{10, 0.5}, [2]bool{true, false}},
	} {
		const rounds, roundTime = 200, maxQueueTime / 20
		var b backlog
		var shed [2]bool
		started, now := 0, time.Now()
		for range rounds {
			for i, class := range []allocator.Class{allocator.ClassRead, allocator.ClassDemand} {
				for range int(row.load[i] * requestsPerRound) {
					b.add(class, &queuedRequest{receivedAt: now, weight: 1, start: func(d Delay) {
						shed[i] = shed[i] || d.MustShed
						if !d.MustShed {
							started++
						}
					}})
				}
			}
			b.beginRound()
			b.serve(now)
			now = now.Add(roundTime)
		}
		if shed != row.wantShed || started != rounds*requestsPerRound {
			t.Errorf("load %v: shed %v and started %d, want %v and %d", row.load, shed, started, row.wantShed, rounds*requestsPerRound)
		}
	}
}

// delayHandler responds with each request's MustShed, and records the paths of the requests that a loop starts.
type delayHandler struct {
	pathClasses
	paths []string // Only the loop may use it.
}

func (h *delayHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request Request
	request.CopyFrom(r)
	fmt.Fprint(w, request.Delay.MustShed)
}

func (h *delayHandler) ServeAsync(x *Exchange) bool {
	if !strings.HasPrefix(x.Request.Path, "/async") {
		return false
	}
	h.paths = append(h.paths, x.Request.Path+string(x.Request.Body))
	x.Response.Status = http.StatusOK
	x.Response.Body = fmt.Append(nil, x.Request.Delay.MustShed)
	x.Finish(func() {})
	return true
}

// saturatedLoop is a loop whose allowance goes to an artificial request in each round, until isRelieved is set.
type saturatedLoop struct {
	*loop
	isRelieved bool
	heldTime   time.Duration // The queue time that all queued requests are held at.
}

// saturate saturates the only loop of a server.
func saturate(t *testing.T, s *testServer) *saturatedLoop {
	t.Helper()
	server, l := s.Server.(*loopServer), new(saturatedLoop)
	await.Until(t, "the server has started", func() bool {
		server.mu.Lock()
		defer server.mu.Unlock()
		return len(server.loops) > 0
	})
	l.loop = server.loops[0]
	l.call(l.useUpRound)
	return l
}

// useUpRound runs once per round, after the loop has read its connections and before it serves its backlog.
func (l *saturatedLoop) useUpRound() {
	for _, queue := range []*list.List{&l.backlog.demand, &l.backlog.reads} {
		for e := queue.Front(); e != nil; e = e.Next() {
			e.Value.(*queuedRequest).receivedAt = l.now.Add(-l.heldTime)
		}
	}
	if l.isRelieved {
		return
	}
	if l.backlog.size() == 0 {
		l.backlog.add(allocator.ClassRead, &queuedRequest{receivedAt: l.now, start: func(Delay) {}})
	}
	l.backlog.allowance = 0
	l.post(task{do: l.useUpRound})
	time.Sleep(time.Millisecond)
}

// call runs a function on the loop, and waits for it.
func (l *saturatedLoop) call(do func()) {
	done := make(chan struct{})
	l.post(task{do: func() {
		do()
		close(done)
	}})
	<-done
}

func (l *saturatedLoop) awaitQueued(t *testing.T, requests int) {
	t.Helper()
	await.Until(t, "the requests are queued", func() (ok bool) {
		l.call(func() { ok = l.backlog.size() == 1+requests })
		return ok
	})
}

func serveOnOneLoop(t *testing.T, tr transport, h Handler) *testServer {
	t.Helper()
	server := New(newHTTPServer(h), Config{MaxConns: 100, Secure: tr.secure}).(*loopServer)
	server.loopCount = 1
	return tr.start(t, server, nil)
}

func readBody(t *testing.T, r *bufio.Reader) string {
	t.Helper()
	response, err := http.ReadResponse(r, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

func TestSaturatedLoopServesByPriority(t *testing.T) {
	eachTransport(t, func(t *testing.T, tr transport) {
		const host = " HTTP/1.1\r\nHost: a\r\n"
		h := new(delayHandler)
		s := serveOnOneLoop(t, tr, h)
		l := saturate(t, s)
		reader, buyer, leaver, payer := s.dial(t), s.dial(t), s.dial(t), s.dial(t)
		send(t, reader, "GET /async/read"+host+"\r\nGET /async/pipelined"+host+"\r\n")
		l.awaitQueued(t, 1)
		send(t, buyer, "POST /async/reserve"+host+"Content-Length: 2\r\n\r\n-")
		send(t, leaver, "GET /async/left"+host+"\r\n")
		l.awaitQueued(t, 3)
		send(t, buyer, "1")
		leaver.closeWrite()
		readUntilClosed(t, leaver)
		send(t, payer, "GET /async/confirm"+host+"\r\n")
		readBody(t, bufio.NewReader(payer))

		l.call(func() { l.isRelieved = true })
		responses := bufio.NewReader(reader)
		readBody(t, responses)
		readBody(t, responses)
		l.call(func() {
			want := []string{"/async/confirm", "/async/reserve-1", "/async/read", "/async/pipelined"}
			if !slices.Equal(h.paths, want) {
				t.Errorf("the loop started %v, want %v", h.paths, want)
			}
		})
	})
}

// allowanceHandler responds with the allowance that its loop has left.
type allowanceHandler struct {
	delayHandler
	loop *loop // Only the loop may use it.
}

func (h *allowanceHandler) ServeAsync(x *Exchange) bool {
	x.Response.Status = http.StatusOK
	x.Response.Body = fmt.Append(nil, h.loop.backlog.allowance)
	x.Finish(func() {})
	return true
}

func TestChunkedBodyCountsByItsLength(t *testing.T) {
	tr, _ := newTLSTransport(t, false)
	h := new(allowanceHandler)
	s := serveOnOneLoop(t, tr, h)
	l := saturate(t, s)
	l.call(func() { l.isRelieved, h.loop = true, l.loop })
	await.Until(t, "the backlog is empty", func() (ok bool) {
		l.call(func() { ok = l.backlog.size() == 0 })
		return ok
	})

	body := strings.Repeat("x", 4*bodyBytesPerRequest)
	for name, framedBody := range map[string]string{
		"a known length": fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body),
		"chunks":         fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(body), body),
	} {
		c := s.dial(t)
		send(t, c, "POST /reserve HTTP/1.1\r\nHost: a\r\n"+framedBody)
		if got, want := readBody(t, bufio.NewReader(c)), strconv.Itoa(requestsPerRound-5); got != want {
			t.Errorf("a body with %s left an allowance of %s, want %s", name, got, want)
		}
	}
}

func TestSheddingOnEveryPath(t *testing.T) {
	tr, _ := newTLSTransport(t, false)
	s := serveOnOneLoop(t, tr, new(delayHandler))
	l := saturate(t, s)
	var clients sync.WaitGroup
	for path, http2 := range map[string]bool{"/async": false, "/lent": false, "/http2": true} {
		clients.Go(func() {
			client := httpClient(tr.client, http2)
			for _, step := range []struct{ suffix, want string }{{"/confirm", "false"}, {"/read", "true"}, {"/read", "false"}} {
				if got, err := get(client, "https://"+s.addr+path+step.suffix); got != step.want {
					t.Errorf("%s%s: MustShed was %q (%v), want %s", path, step.suffix, got, err, step.want)
				}
			}
		})
	}
	l.awaitQueued(t, 3)
	l.call(func() { l.isRelieved, l.heldTime = true, maxQueueTime })
	clients.Wait()
}
