package main

import (
	"bytes"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// relay forwards TCP connections on loopback, and delays their data. Its writes block, so a receiver that stops
// reading also delays the other connections of its server.
type relay struct {
	loop   *loop
	delay  time.Duration // The delay in each direction.
	buffer [64 << 10]byte
}

func loopback(port int) unix.Sockaddr {
	return &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}
}

// listen forwards the connections of the public port to the private port.
func (r *relay) listen(public, private int) error {
	listener, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err != nil {
		return err
	}
	if err := unix.SetsockoptInt(listener, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		return err
	}
	if err := unix.Bind(listener, loopback(public)); err != nil {
		return err
	}
	if err := unix.Listen(listener, unix.SOMAXCONN); err != nil {
		return err
	}
	return r.loop.watch(listener, func() error { return r.accept(listener, private) })
}

func (r *relay) accept(listener, private int) error {
	client, _, err := unix.Accept(listener)
	if err != nil {
		return os.NewSyscallError("accept", err)
	}
	server, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	if unix.Connect(server, loopback(private)) != nil { // The server is starting or stopping.
		return errors.Join(unix.Close(client), unix.Close(server))
	}
	return errors.Join(r.forward(client, server), r.forward(server, client))
}

// forward relays one direction of a connection.
func (r *relay) forward(from, to int) error {
	if err := unix.SetsockoptInt(to, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1); err != nil {
		return err
	}
	return r.loop.watch(from, func() error {
		n, err := unix.Read(from, r.buffer[:])
		if err != nil || n == 0 {
			return r.disconnect(from, to)
		}
		data := bytes.Clone(r.buffer[:n])
		r.loop.after(r.delay, func() error {
			send(to, data)
			return nil
		})
		return nil
	})
}

// disconnect closes both sockets of a connection, after the data in flight has been delivered.
func (r *relay) disconnect(a, b int) error {
	r.loop.after(r.delay, func() error { return errors.Join(unix.Close(a), unix.Close(b)) })
	return errors.Join(r.loop.unwatch(a), r.loop.unwatch(b))
}

// send writes data to a socket. It ignores a broken connection, which the next read detects.
func send(socket int, data []byte) {
	for len(data) > 0 {
		n, err := unix.Write(socket, data)
		if err != nil {
			return
		}
		data = data[n:]
	}
}
