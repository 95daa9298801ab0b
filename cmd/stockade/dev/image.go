package dev

import (
	"net"
	"os"

	"stockade/cmd/stockade/settings"
)

// inContainerImage is true if the program runs as the entry point of the image in deploy/container/Containerfile.
// Detecting any container would be wrong, because developers also work in containers that share the host's network.
var inContainerImage = os.Args[0] == "/stockade"

// containerPortAdvice is appended to the banner if the cluster listens only on the container's loopback interface.
const containerPortAdvice = `
These addresses are inside the container. To reach them from the host, start the
container with -p 127.0.0.1:8400-8401:8400-8401 and run dev with --insecure.
`

// adaptToContainer returns settings with which the data and admin ports listen on all interfaces, because published
// container ports do not reach the loopback interface. It does so only with --insecure, because a process cannot
// see who can reach its published ports. Without --insecure, it returns advice for the banner instead. If the user
// has set --http or --ops, it changes nothing.
func adaptToContainer(s settings.Values) (_ settings.Values, advice string) {
	switch {
	case s.IsSet("http") || s.IsSet("ops"):
		return s, ""
	case !s.Bool("insecure"):
		return s, containerPortAdvice
	}
	for _, name := range []string{"http", "ops"} {
		_, port, _ := net.SplitHostPort(s.Text(name)) // The default address is valid.
		s = s.With(name, ":"+port)
	}
	return s, ""
}

// dialableAddr returns the address at which this machine reaches a listener. It replaces an unspecified host with
// 127.0.0.1, because few browsers open 0.0.0.0 and HTTP clients would send such a request to their proxy.
func dialableAddr(addr string) string {
	if host, port, err := net.SplitHostPort(addr); err == nil && net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return addr
}
