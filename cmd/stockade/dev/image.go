package dev

import (
	"net"
	"os"

	"stockade/cmd/stockade/settings"
)

// inContainerImage: this is the entry point of deploy/container/Containerfile. Signs of any container would not do, since
// developers work in containers that share the network of their machine.
var inContainerImage = os.Args[0] == "/stockade"

// imageAdvice ends the banner if the ports of the image can't be published.
const imageAdvice = `
These addresses are inside the container. To reach them from the host, start the
container with -p 127.0.0.1:8400-8401:8400-8401 and run dev with --insecure.
`

// adaptToContainer has dev listen on all addresses of its container, since published ports don't lead to loopback. That takes
// --insecure as anywhere: nothing in a container can see to whom its ports are published. Addresses that are given stay.
func adaptToContainer(s settings.Values) (_ settings.Values, advice string) {
	switch {
	case s.Given("http") || s.Given("ops"):
		return s, ""
	case !s.Yes("insecure"):
		return s, imageAdvice
	}
	for _, name := range []string{"http", "ops"} {
		_, port, _ := net.SplitHostPort(s.Text(name)) // it is the default
		s = s.With(name, ":"+port)
	}
	return s, ""
}

// dialableAddr is where this machine reaches a listener. Few browsers open 0.0.0.0, and a proxy would be asked for it.
func dialableAddr(addr string) string {
	if host, port, err := net.SplitHostPort(addr); err == nil && net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return addr
}
