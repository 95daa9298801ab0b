package settings

import (
	"fmt"
	"net"
	"net/url"
	"strconv"
)

// defaultAdminAddr is the default listen address of the admin port.
const defaultAdminAddr = "127.0.0.1:8401"

// defaultAdminURL returns the URL of the admin port that the validated sources configure for a node or router. A
// command that shares the settings of such a process thus reaches that process.
func defaultAdminURL(sources []source, usesTLS bool) string {
	listenAddr := defaultAdminAddr
	for _, src := range sources {
		if addr, given := src.values["ops"]; given {
			listenAddr = fmt.Sprint(addr)
		}
	}
	base := url.URL{Scheme: "http", Host: localAddrOf(listenAddr)}
	if usesTLS {
		base.Scheme = "https"
	}
	return base.String()
}

// localAddrOf returns the address at which a process on the same machine reaches an admin port. It returns the default
// address if the port number is not fixed.
func localAddrOf(listenAddr string) string {
	host, port, _ := net.SplitHostPort(listenAddr)
	if number, _ := strconv.Atoi(port); number == 0 {
		return defaultAdminAddr
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		// A listener on [::] accepts IPv4 too. Every certificate from "stockade certs create" covers this address.
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
