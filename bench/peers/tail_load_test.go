package peers

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	steadyRate     = 2000 // The requests per second.
	steadyInterval = time.Second / steadyRate
	paymentTime    = time.Second // The time from a reservation to its confirmation.
	abandonEvery   = 5           // One in this many reservations is never confirmed.
)

// checkoutStep is a reservation or a confirmation.
type checkoutStep struct {
	number        int // The position in the schedule.
	reservationID string
	isConfirm     bool
}

// checkoutProtocol describes how an application sends checkout steps to a system.
type checkoutProtocol struct {
	connections int
	maxSteps    int // The most steps that one message may have.
	encode      func(message []byte, steps []checkoutStep) []byte
	isComplete  func(response []byte) bool
	// decode returns an error unless all steps have succeeded. It sets the IDs of new reservations.
	decode func(response []byte, steps []checkoutStep) error
}

// timedRequest is the outcome of one step.
type timedRequest struct {
	due     time.Time
	latency time.Duration // It is measured from due, so it includes any wait for a connection.
	lag     time.Duration // How late the load generator noticed that the request was due.
}

// steadyLoad sends reservations and confirmations in an open loop: they are due at a fixed rate, however slowly the
// system responds.
type steadyLoad struct {
	client   *loadClient
	protocol checkoutProtocol

	requests            []timedRequest // Indexed by the step's number.
	reserved, confirmed int

	waiting  []checkoutStep   // These steps are due, but have no connection yet.
	inFlight [][]checkoutStep // Indexed by connection.
	paying   []checkoutStep   // These reservations will be confirmed.
	idle     chan *conn
	failed   chan error // It receives the first error of a reconnection.
	dialing  sync.WaitGroup
}

// startSteadyLoad starts a load, which closes the client and fails the test at its first error. The function stop waits for
// the outstanding responses. The load's results are valid afterward.
func (b *benchmark) startSteadyLoad(client *loadClient, protocol checkoutProtocol) (l *steadyLoad, stop func()) {
	l = &steadyLoad{
		client:   client,
		protocol: protocol,
		requests: make([]timedRequest, 0, steadyRate*int(maxTailRun/time.Second)),
		inFlight: make([][]checkoutStep, protocol.connections),
		idle:     make(chan *conn, protocol.connections),
		failed:   make(chan error, 1),
	}
	for _, conn := range client.conns {
		l.idle <- conn
	}
	var isStopping atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		if err := l.run(&isStopping); err != nil {
			b.Errorf("the load failed: %v", err)
		}
		l.dialing.Wait()
		client.close()
	})
	stop = func() {
		isStopping.Store(true)
		running.Wait()
	}
	b.Cleanup(stop)
	return l, stop
}

func (l *steadyLoad) run(isStopping *atomic.Bool) error {
	nextDue, lastResponse := time.Now(), time.Now()
	for !isStopping.Load() || l.reserved+l.confirmed < len(l.requests) {
		now := time.Now()
		for ; !nextDue.After(now); nextDue = nextDue.Add(steadyInterval) {
			if !isStopping.Load() {
				l.schedule(nextDue, now)
			}
		}
		if err := l.sendWaiting(); err != nil {
			return err
		}
		isReadable, err := l.client.readableBefore(nextDue)
		if isReadable {
			lastResponse = now
			err = l.receiveReady()
		}
		switch {
		case err != nil:
			return err
		case len(l.failed) > 0:
			return <-l.failed
		case now.Sub(lastResponse) > startTimeout:
			return fmt.Errorf("no response within %v", startTimeout)
		}
	}
	return nil
}

// schedule adds the next step, which is a confirmation if a buyer has paid.
func (l *steadyLoad) schedule(due, now time.Time) {
	step := checkoutStep{number: len(l.requests)}
	if step.number%2 == 1 && len(l.paying) > 0 && due.Sub(l.requests[l.paying[0].number].due) >= paymentTime {
		step.isConfirm = true
		step.reservationID = l.paying[0].reservationID
		l.paying = l.paying[1:]
	}
	l.requests = append(l.requests, timedRequest{due: due, lag: now.Sub(due)})
	l.waiting = append(l.waiting, step)
}

func (l *steadyLoad) sendWaiting() error {
	for len(l.waiting) > 0 && len(l.idle) > 0 {
		conn := <-l.idle
		count := min(len(l.waiting), l.protocol.maxSteps)
		steps := slices.Clone(l.waiting[:count])
		l.inFlight[conn.index] = steps
		l.waiting = slices.Delete(l.waiting, 0, count)
		message := l.protocol.encode(conn.response[:0], steps)
		conn.response = message[:0]
		if err := conn.Send(message); err != nil {
			return fmt.Errorf("send a request: %w", err)
		}
	}
	return nil
}

func (l *steadyLoad) receiveReady() error {
	n, err := syscall.EpollWait(l.client.epollFD, l.client.events, 0)
	if errors.Is(err, syscall.EINTR) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, event := range l.client.events[:n] {
		conn := l.client.conns[event.Fd]
		before := len(conn.response)
		if conn.response, err = conn.Receive(conn.response); err != nil {
			return fmt.Errorf("read a response: %w", err)
		}
		if len(conn.response) > before && l.protocol.isComplete(conn.response) {
			if err := l.complete(conn); err != nil {
				return err
			}
		}
	}
	return nil
}

// complete records the response on a connection, and makes the connection available again.
func (l *steadyLoad) complete(conn *conn) error {
	now := time.Now()
	steps := l.inFlight[conn.index]
	if err := l.protocol.decode(conn.response, steps); err != nil {
		return err // Fast rejections would improve the percentiles.
	}
	for _, step := range steps {
		request := &l.requests[step.number]
		request.latency = now.Sub(request.due)
		if step.isConfirm {
			l.confirmed++
			continue
		}
		l.reserved++
		if l.reserved%abandonEvery != 0 {
			l.paying = append(l.paying, step)
		}
	}
	if bytes.Contains(conn.response, []byte("\r\nConnection: close\r\n")) {
		return l.reconnect(conn)
	}
	l.idle <- conn
	return nil
}

// reconnect replaces a connection that the server has retired. The handshake must not delay other requests.
func (l *steadyLoad) reconnect(conn *conn) error {
	err := conn.Close()
	conn.Conn = nil
	l.dialing.Go(func() {
		err := l.client.dial(conn)
		if err == nil {
			l.idle <- conn
			return
		}
		select {
		case l.failed <- fmt.Errorf("reconnect: %w", err):
		default:
		}
	})
	return err
}
