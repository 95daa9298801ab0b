package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"syscall"

	"github.com/hashicorp/go-sockaddr"

	"stockade/cmd/stockade/settings"
	"stockade/internal/keepalive"
	"stockade/internal/platform"
)

// maxClientSilence is how long the machine of a client may acknowledge nothing. A write timeout cannot detect that on a
// quiet stream, whose writes all fit into the socket's buffer. The limit also ends a connection whose client does not
// read, so it is as long as the longest write timeout.
const maxClientSilence = adminWriteTimeout

// listen opens a TCP listener on addr. name is the setting that addr came from, for the error message.
func listen(ctx context.Context, name, addr string) (net.Listener, error) {
	l, err := keepalive.NewListenConfig(maxClientSilence).Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, listenError(name, addr, err)
	}
	return l, nil
}

// listenError wraps the error from opening a port with advice on how to fix it.
func listenError(name, addr string, err error) error {
	advice := "check the address"
	switch {
	case platform.IsAddrInUse(err):
		advice = "the port is in use; stop the process that is using it, or choose another port (0 selects a free port)"
	case errors.Is(err, syscall.EACCES):
		advice = "this user is not allowed to bind the port; choose a port above 1023"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		advice = "the address does not belong to this machine; choose a local address, or 0.0.0.0 for all interfaces"
	}
	return fmt.Errorf("cannot listen on %s (--%s): %s: %w", addr, name, advice, err)
}

// AddToPort returns addr with delta added to its port. Port 0, which selects a random port, stays 0.
func AddToPort(addr string, delta int) (string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", fmt.Errorf("parse address %s: %w", addr, err)
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		return "", fmt.Errorf("parse address %s: %w", addr, err)
	}
	if number != 0 {
		number += delta
	}
	return net.JoinHostPort(host, strconv.Itoa(number)), nil
}

// advertisedAddr returns the address at which other machines reach a listener. If the configured address has a
// hostname, it uses that name, because the certificate may cover no other. Otherwise, it uses listenAddr. If
// listenAddr covers all interfaces, it uses the machine's private IP address, as gossip does.
func advertisedAddr(listenAddr, configured string) (string, error) {
	host, port, err := net.SplitHostPort(listenAddr)
	if name, _, _ := net.SplitHostPort(configured); name != "" && net.ParseIP(name) == nil {
		return net.JoinHostPort(name, port), err
	}
	if err != nil || !net.ParseIP(host).IsUnspecified() {
		return listenAddr, err
	}
	ip, err := sockaddr.GetPrivateIP()
	if err == nil && ip == "" {
		ip, err = sockaddr.GetPublicIP()
	}
	if err != nil {
		return "", fmt.Errorf("cannot find a local address to advertise in place of %s (set --http-advertise and --ops-advertise): %w", listenAddr, err)
	}
	if ip == "" {
		ip = "127.0.0.1" // A machine without a network address is only reachable locally.
	}
	return net.JoinHostPort(ip, port), nil
}

// checkNotExposedWithoutTLS returns an error if one of the named address settings is reachable from other machines,
// unless --certs or --insecure is set. Without TLS, anyone who reaches a port could sell stock and administer the
// cluster.
func checkNotExposedWithoutTLS(s settings.Values, names ...string) error {
	if s.Bool("insecure") || s.Text("certs") != "" {
		return nil
	}
	for _, name := range names {
		if addr := s.Text(name); !isLoopback(addr) {
			return fmt.Errorf("--%s %s is reachable from other machines, but TLS is not configured: use a loopback address such as 127.0.0.1, "+
				"start the node or router with --certs DIR (see stockade certs create), or pass --insecure if you trust every host on the network", name, addr)
		}
	}
	return nil
}

// isLoopback reports whether only this machine can reach a listen address. It does not resolve hostnames other than
// localhost, because their addresses may change.
func isLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
