package peers

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"stockade/internal/testutil/syscallgate"
)

// The simulated cloud has its servers in different zones of one region, each with a network disk.
const (
	cloudRoundTrip = 600 * time.Microsecond
	cloudFsync     = time.Millisecond
)

// endpoint is a port of a server. Its two addresses differ only with cloud delays.
type endpoint struct {
	public  string // Clients and other servers connect to this address.
	private string // The server listens on this address.
}

const loopbackPrefix = "127.0.0.1:"

func portOf(addr string) string { return strings.TrimPrefix(addr, loopbackPrefix) }

// freeEndpoints returns n endpoints whose ports are free.
func (s *Servers) freeEndpoints(n int) ([]endpoint, error) {
	ports, err := freePorts(2 * n)
	if err != nil {
		return nil, err
	}
	endpoints := make([]endpoint, n)
	for i := range endpoints {
		endpoints[i] = endpoint{public: loopbackPrefix + ports[i], private: loopbackPrefix + ports[i]}
		if s.cloudSimulator != "" {
			endpoints[i].private = loopbackPrefix + ports[n+i]
		}
	}
	return endpoints, nil
}

// startServer is like startProcess. With cloud delays, it also starts a simulator for the server's disk and endpoints.
func (s *Servers) startServer(name string, cmd *exec.Cmd, endpoints ...endpoint) error {
	if s.cloudSimulator == "" {
		return s.startProcess(name, cmd)
	}
	simulator := exec.Command(s.cloudSimulator, "-round-trip", cloudRoundTrip.String(), "-fsync", cloudFsync.String())
	simulator.Stderr = os.Stderr
	for _, e := range endpoints {
		simulator.Args = append(simulator.Args, portOf(e.public)+"="+portOf(e.private))
	}
	var gate syscallgate.Gate
	if err := s.startProcessWith(name, cmd, func() (err error) {
		gate, err = syscallgate.Start(cmd, unix.SYS_FSYNC, unix.SYS_FDATASYNC)
		return err
	}); err != nil {
		return err
	}
	defer gate.Close()
	simulator.ExtraFiles = []*os.File{gate.File}
	if err := simulator.Start(); err != nil {
		return fmt.Errorf("start the cloud simulator of %s: %w", name, err)
	}
	go func() { _ = simulator.Wait() }() // The simulator exits with the server, and prints its own errors.
	return nil
}
