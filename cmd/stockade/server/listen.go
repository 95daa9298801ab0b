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
	"stockade/internal/platform"
)

// listen opens a TCP listener for a setting; its error says what to do.
func listen(ctx context.Context, name, addr string) (net.Listener, error) {
	var config net.ListenConfig
	l, err := config.Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, listenError(name, addr, err)
	}
	return l, nil
}

func listenError(name, addr string, err error) error {
	advice := "check the address"
	switch {
	case platform.PortTaken(err):
		advice = "the port is in use; stop the process that is using it, or choose another port (0 selects a free port)"
	case errors.Is(err, syscall.EACCES):
		advice = "this user is not allowed to bind the port; choose a port above 1023"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		advice = "the address does not belong to this machine; choose a local address, or 0.0.0.0 for all interfaces"
	}
	return fmt.Errorf("cannot listen on %s (--%s): %s: %w", addr, name, advice, err)
}

// PortAbove adds by to the port of an address; port 0 stays 0.
func PortAbove(addr string, delta int) (string, error) {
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

// advertisedAddr is where others reach a listener: at the host name that was wanted, because a certificate may have no
// other; else at its address or, if that is all of this machine's, at the private one, as the gossip does.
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
		ip = "127.0.0.1" // a machine without a network address is only reached locally
	}
	return net.JoinHostPort(ip, port), nil
}

// checkExposure refuses addresses that other machines can reach, unless there are
// certificates: everybody who reaches a port could sell and administer.
func checkExposure(s settings.Values, names ...string) error {
	if s.Yes("insecure") || s.Text("certs") != "" {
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

// isLoopback reports whether only this machine can reach a listen address. Names
// other than localhost are not looked up: what they mean may change.
func isLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
