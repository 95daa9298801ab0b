// Command socketserver sends a constant response for every read from a socket, on one thread. It parses and stores
// nothing, so it shows the throughput that the sockets, TLS and the load generator allow.
//
// It works only for a client that sends one small request at a time on each connection, and opens its connections
// one after another.
package main

import (
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"log"
	"path/filepath"
	"syscall"

	"stockade/bench/peers/internal/socket"
)

// backlog limits both the connections that wait to be accepted and the events of one epoll_wait.
const backlog = 1024

// The response is about as long as Stockade's response to a reservation.
const body = `{"id":"r-000g000000005a8x","status":"reserved","lines":[{"sku":"demo","quantity":1}],` +
	`"created_at":"2026-01-01T00:00:00.000Z","expires_at":"2026-01-01T00:10:00.000Z"}`

var response = fmt.Appendf(nil, "HTTP/1.1 201 Created\r\nContent-Type: application/json\r\nCache-Control: no-store\r\n"+
	"Location: /v1/reservations/r-000g000000005a8x\r\nRequest-Id: 32pkbbobfkehl1njdgwqca0g88\r\n"+
	"Date: Thu, 01 Jan 2026 00:00:00 GMT\r\nContent-Length: %d\r\n\r\n%s", len(body), body)

func main() {
	port := flag.Int("port", 0, "loopback port to listen on")
	certs := flag.String("certs", "", "directory with tls.crt and tls.key (default: no TLS)")
	flag.Parse()
	s := &server{conns: make(map[int]*socket.Conn)}
	if *certs != "" {
		certificate, err := tls.LoadX509KeyPair(filepath.Join(*certs, "tls.crt"), filepath.Join(*certs, "tls.key"))
		if err != nil {
			log.Fatal(err)
		}
		s.tls = &tls.Config{Certificates: []tls.Certificate{certificate}}
	}
	if err := s.listen(*port); err != nil {
		log.Fatal(err)
	}
	log.Fatal(s.serve())
}

type server struct {
	tls      *tls.Config // nil without TLS
	listener int
	epoll    int
	conns    map[int]*socket.Conn // by file descriptor
	request  []byte               // reused for every read
}

func (s *server) listen(port int) (err error) {
	s.epoll, err = syscall.EpollCreate1(0)
	if err != nil {
		return err
	}
	s.listener, err = syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return err
	}
	return errors.Join(
		syscall.SetsockoptInt(s.listener, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1),
		syscall.Bind(s.listener, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}),
		syscall.Listen(s.listener, backlog),
		s.watch(s.listener),
	)
}

func (s *server) watch(fd int) error {
	event := syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(fd)}
	return syscall.EpollCtl(s.epoll, syscall.EPOLL_CTL_ADD, fd, &event)
}

func (s *server) serve() error {
	events := make([]syscall.EpollEvent, backlog)
	for {
		n, err := syscall.EpollWait(s.epoll, events, -1)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil {
			return err
		}
		for _, event := range events[:n] {
			fd := int(event.Fd)
			if fd == s.listener {
				if err := s.accept(); err != nil {
					log.Print(err)
				}
			} else if err := s.respond(s.conns[fd]); err != nil {
				_ = s.conns[fd].Close() // The client has disconnected.
				delete(s.conns, fd)
			}
		}
	}
}

// accept blocks the loop during the handshake, which the benchmark does not measure.
func (s *server) accept() error {
	fd, _, err := syscall.Accept(s.listener)
	if err != nil {
		return err
	}
	conn, err := socket.New(fd)
	if err == nil && s.tls != nil {
		err = conn.Handshake(tls.Server, s.tls)
	}
	if err == nil {
		err = s.watch(fd)
	}
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	s.conns[fd] = conn
	return nil
}

func (s *server) respond(conn *socket.Conn) (err error) {
	s.request, err = conn.Receive(s.request[:0])
	if err != nil || len(s.request) == 0 {
		return err
	}
	return conn.Send(response)
}
