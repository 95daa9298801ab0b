package peers

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// client sends requests over many connections, one at a time on each. One thread serves
// them all with two system calls per request, because it shares the processors with the
// measured servers.
type client struct {
	protocol
	poll  int // epoll's descriptor
	conns []conn

	next int64 // number of the next reservation
	tally
}

// tally is what came of a load.
type tally struct {
	made    int // successful reservations
	unknown int // requests whose answer says that their outcome is not known
	lasted  time.Duration
	took    []time.Duration // by each request, sorted
}

// rate is the successful reservations per second.
func (t tally) rate() float64 { return float64(t.made) / t.lasted.Seconds() }

// p50 is the median latency of a request.
func (t tally) p50() time.Duration { return t.took[len(t.took)/2] }

// conn is a connection with a request in flight.
type conn struct {
	fd     int
	answer []byte // received part of the answer
	sent   time.Time
}

// load keeps so many connections to each address busy for a while.
func (p protocol) load(each int, d time.Duration, addrs ...string) (tally, error) {
	connections := each * len(addrs)
	began := time.Now()
	c := &client{protocol: p, conns: make([]conn, connections), next: began.UnixNano()}
	defer c.close()
	if err := c.dial(addrs); err != nil {
		return tally{}, err
	}
	events := make([]syscall.EpollEvent, connections)
	for busy := connections; busy > 0; {
		n, err := syscall.EpollWait(c.poll, events, int(startPatience.Milliseconds()))
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil || n == 0 {
			return tally{}, fmt.Errorf("no response on %d connections: %w", busy, err)
		}
		for _, e := range events[:n] {
			conn := &c.conns[e.Fd]
			done, err := c.receive(conn)
			switch {
			case err != nil:
				return tally{}, err
			case done && time.Since(began) >= d:
				busy--
			case done:
				err = c.send(conn)
			}
			if err != nil {
				return tally{}, err
			}
		}
	}
	if c.made == 0 {
		return tally{}, fmt.Errorf("%w: %s", errAnswer, c.conns[0].answer)
	}
	c.lasted = time.Since(began)
	slices.Sort(c.took)
	return c.tally, nil
}

// dial opens the connections, and sends a request over each.
func (c *client) dial(addrs []string) (err error) {
	if c.poll, err = syscall.EpollCreate1(syscall.EPOLL_CLOEXEC); err != nil {
		return err
	}
	for i := range c.conns {
		to, err := netip.ParseAddrPort(addrs[i%len(addrs)])
		if err != nil {
			return err
		}
		fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		c.conns[i].fd = fd
		if err := errors.Join(
			syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_NODELAY, 1),
			syscall.Connect(fd, &syscall.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()}),
			syscall.EpollCtl(c.poll, syscall.EPOLL_CTL_ADD, fd, &syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(i)}),
			c.send(&c.conns[i]),
		); err != nil {
			return err
		}
	}
	return nil
}

func (c *client) close() {
	for _, conn := range c.conns {
		if conn.fd > 0 {
			_ = syscall.Close(conn.fd) // no request is in flight, or the measurement failed
		}
	}
	_ = syscall.Close(c.poll)
}

func (c *client) send(to *conn) error {
	request := c.request(to.answer, c.next)
	c.next += int64(len(c.keys))
	to.answer, to.sent = request[:0], time.Now()
	for len(request) > 0 {
		n, err := syscall.Write(to.fd, request)
		if err != nil {
			return err
		}
		request = request[n:]
	}
	return nil
}

// receive reads available data, and returns whether the answer is complete.
func (c *client) receive(from *conn) (done bool, err error) {
	from.answer = slices.Grow(from.answer, 4096)
	n, err := syscall.Read(from.fd, from.answer[len(from.answer):cap(from.answer)])
	if err != nil || n == 0 {
		return false, fmt.Errorf("the server closed a connection: %w", errors.Join(err, errAnswer))
	}
	from.answer = from.answer[:len(from.answer)+n]
	done, made := c.reply(from.answer)
	if done {
		c.made += made
		if made == 0 && bytes.HasPrefix(from.answer, []byte("HTTP/1.1 504")) {
			c.unknown++
		}
		c.took = append(c.took, time.Since(from.sent))
	}
	return done, nil
}
