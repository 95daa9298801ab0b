package peers

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"stockade/bench/peers/internal/socket"
)

// loadClient sends requests over many connections, with one request in flight on each. One thread serves all
// connections with two system calls per request, because the client shares the CPU cores with the measured servers.
type loadClient struct {
	requestTemplate
	epollFD   int // The epoll file descriptor.
	events    []syscall.EpollEvent
	conns     []*conn
	tlsConfig *tls.Config // It is nil without TLS.

	nextKey int64 // The number that becomes the next reservation's idempotency key.
	loadResult
}

// loadResult contains the counts and the latencies of one load run.
type loadResult struct {
	accepted  int // successful reservations
	duration  time.Duration
	latencies []time.Duration // latency of each request, sorted
}

// rate returns the successful reservations per second.
func (t loadResult) rate() float64 { return float64(t.accepted) / t.duration.Seconds() }

func percentile[T any](sorted []T, percent float64) T {
	return sorted[int(float64(len(sorted))*percent/100)]
}

// conn is a connection with at most one request in flight.
type conn struct {
	*socket.Conn
	addr     string
	index    int       // the position in loadClient.conns
	response []byte    // the part of the response that has been received
	due      time.Time // the latency of the request is measured from this time
}

// connect opens perAddr connections to each address. If config is not nil, it also completes their TLS handshakes.
func (p requestTemplate) connect(perAddr int, config *tls.Config, addrs ...string) (*loadClient, error) {
	poll, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	total := perAddr * len(addrs)
	c := &loadClient{requestTemplate: p, epollFD: poll, events: make([]syscall.EpollEvent, total), tlsConfig: config}
	for i := range total {
		added := &conn{addr: addrs[i%len(addrs)], index: i}
		c.conns = append(c.conns, added)
		if err := c.dial(added); err != nil {
			c.close()
			return nil, fmt.Errorf("connect to %s: %w", added.addr, err)
		}
	}
	return c, nil
}

// reconnectIfRetired replaces the socket of a connection if its complete response says that the server closes it.
func (c *loadClient) reconnectIfRetired(conn *conn) error {
	if !bytes.Contains(conn.response, []byte("\r\nConnection: close\r\n")) {
		return nil
	}
	err := conn.Close()
	conn.Conn = nil
	return errors.Join(err, c.dial(conn))
}

// dial opens the socket of a connection.
func (c *loadClient) dial(conn *conn) error {
	to, err := netip.ParseAddrPort(conn.addr)
	if err != nil {
		return err
	}
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	if err := syscall.Connect(fd, &syscall.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()}); err != nil {
		return errors.Join(err, syscall.Close(fd))
	}
	event := syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(conn.index)}
	conn.Conn, err = socket.New(fd)
	if err == nil && c.tlsConfig != nil {
		err = conn.Handshake(c.tlsConfig)
	}
	if err != nil {
		return err
	}
	return syscall.EpollCtl(c.epollFD, syscall.EPOLL_CTL_ADD, fd, &event)
}

func (c *loadClient) close() {
	for _, conn := range c.conns {
		if conn.Conn != nil {
			_ = conn.Close() // No request is in flight, or the measurement has failed.
		}
	}
	_ = syscall.Close(c.epollFD)
}

// saturate runs a closed loop for d: each connection sends its next request as soon as it has a response.
func (c *loadClient) saturate(d time.Duration) (loadResult, error) {
	began := c.beginRun()
	for _, conn := range c.conns {
		if err := c.send(conn, time.Now()); err != nil {
			return loadResult{}, err
		}
	}
	busy := len(c.conns)
	sendNext := func(conn *conn) error {
		now := time.Now()
		if now.Sub(began) >= d {
			busy--
			return nil
		}
		return c.send(conn, now)
	}
	for busy > 0 {
		if err := c.receiveReady(sendNext); err != nil {
			return loadResult{}, err
		}
	}
	return c.finishRun(began)
}

// sendAtRate runs an open loop for d: requests are due at a fixed rate per second, however slowly the server responds.
// Latency is measured from the time when a request was due, so it includes any wait for an idle connection.
// The connections are used in turn.
func (c *loadClient) sendAtRate(rate int, d time.Duration) (loadResult, error) {
	began := c.beginRun()
	interval := time.Second / time.Duration(rate)
	total := int(d / interval)
	idle := slices.Clone(c.conns)
	release := func(conn *conn) error {
		idle = append(idle, conn)
		return nil
	}
	for sent := 0; len(c.latencies) < total; {
		if sent < total && len(idle) > 0 {
			due := began.Add(time.Duration(sent) * interval)
			readable, err := c.readableBefore(due)
			if err != nil {
				return loadResult{}, err
			}
			if !readable {
				if err := c.send(idle[0], due); err != nil {
					return loadResult{}, err
				}
				idle = idle[1:]
				sent++
				continue
			}
		}
		if err := c.receiveReady(release); err != nil {
			return loadResult{}, err
		}
	}
	return c.finishRun(began)
}

// readableBefore waits until a connection is readable or the deadline has passed. It uses ppoll, because the timeout
// of epoll_wait has a resolution of only one millisecond.
func (c *loadClient) readableBefore(deadline time.Time) (bool, error) {
	for {
		wait := time.Until(deadline)
		if wait <= 0 {
			return false, nil
		}
		timeout := unix.NsecToTimespec(wait.Nanoseconds())
		n, err := unix.Ppoll([]unix.PollFd{{Fd: int32(c.epollFD), Events: unix.POLLIN}}, &timeout, nil)
		if !errors.Is(err, syscall.EINTR) {
			return n > 0, err
		}
	}
}

// beginRun starts a run. The clock provides idempotency keys that no earlier run has used.
func (c *loadClient) beginRun() time.Time {
	now := time.Now()
	c.loadResult = loadResult{}
	c.nextKey = now.UnixNano()
	return now
}

// finishRun returns the result of a run, or an error if no request succeeded.
func (c *loadClient) finishRun(began time.Time) (loadResult, error) {
	if c.accepted == 0 {
		return loadResult{}, fmt.Errorf("%w: %s", errUnexpectedResponse, c.conns[0].response)
	}
	c.duration = time.Since(began)
	slices.Sort(c.latencies)
	return c.loadResult, nil
}

func (c *loadClient) send(to *conn, due time.Time) error {
	request := c.render(to.response, c.nextKey)
	c.nextKey += int64(len(c.keyOffsets))
	to.response = request[:0]
	to.due = due
	return to.Send(request)
}

// receiveReady waits for readable connections and reads them. It calls completed for each complete response.
func (c *loadClient) receiveReady(completed func(*conn) error) error {
	n, err := syscall.EpollWait(c.epollFD, c.events, int(startTimeout.Milliseconds()))
	switch {
	case errors.Is(err, syscall.EINTR):
		return nil
	case err != nil:
		return err
	case n == 0:
		return fmt.Errorf("no response within %v", startTimeout)
	}
	for _, event := range c.events[:n] {
		conn := c.conns[event.Fd]
		done, err := c.receive(conn)
		if done && err == nil {
			err = completed(conn)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// receive reads the available data from a connection, and reports whether the response is complete.
func (c *loadClient) receive(from *conn) (done bool, err error) {
	before := len(from.response)
	from.response, err = from.Receive(from.response)
	if err != nil {
		return false, fmt.Errorf("read a response: %w", err)
	}
	if len(from.response) == before { // TLS has no new plaintext.
		return false, nil
	}
	done, accepted := c.parseResponse(from.response)
	if !done {
		return false, nil
	}
	c.latencies = append(c.latencies, time.Since(from.due))
	if accepted {
		c.accepted++
	}
	return true, c.reconnectIfRetired(from)
}
