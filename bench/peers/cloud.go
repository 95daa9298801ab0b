package peers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"stockade/internal/testutil/syscallgate"
)

// The simulated cloud has its servers in different zones of one region, each with a network disk.
const (
	cloudRoundTrip          = 600 * time.Microsecond
	cloudFsync              = time.Millisecond
	cloudDiskBytesPerSecond = 125_000_000
)

// tmpfsDir holds the data of servers with a simulated disk. Writes to a real disk can stall the whole machine.
const tmpfsDir = "/dev/shm"

// dataDir returns the path of a server's data directory.
func (s *Servers) dataDir(name string) string { return filepath.Join(s.dataRoot(), "data-"+name) }

// dataRoot returns the parent of the data directories.
func (s *Servers) dataRoot() string {
	if s.cloudSimulator == "" {
		return s.dir
	}
	return filepath.Join(tmpfsDir, filepath.Base(s.dir))
}

// syncLogPath returns the file in which the simulators list the large syncs of all servers.
func (s *Servers) syncLogPath() string { return filepath.Join(s.dir, "large-syncs") }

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

// startServer is like startProcess, but first creates the server's data directory. With cloud delays, it also starts a
// simulator for the server's disk and endpoints.
func (s *Servers) startServer(name string, cmd *exec.Cmd, endpoints ...endpoint) error {
	if err := os.MkdirAll(s.dataDir(name), 0o700); err != nil {
		return err
	}
	if s.cloudSimulator == "" {
		return s.startProcess(name, cmd)
	}
	syncLog, err := os.OpenFile(s.syncLogPath(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer syncLog.Close()
	simulator := exec.Command(s.cloudSimulator, "-round-trip", cloudRoundTrip.String(), "-fsync", cloudFsync.String(),
		"-disk-bandwidth", strconv.Itoa(cloudDiskBytesPerSecond))
	simulator.Stdout, simulator.Stderr = syncLog, os.Stderr
	for _, e := range endpoints {
		simulator.Args = append(simulator.Args, portOf(e.public)+"="+portOf(e.private))
	}
	var gate syscallgate.Gate
	if err := s.startProcessWith(name, cmd, func() (err error) {
		gate, err = syscallgate.Start(cmd, unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNC_FILE_RANGE)
		return err
	}); err != nil {
		return err
	}
	defer gate.Close()
	simulator.ExtraFiles = []*os.File{gate.File}
	if err := simulator.Start(); err != nil {
		return fmt.Errorf("start the cloud simulator of %s: %w", name, err)
	}
	server := s.processes[len(s.processes)-1]
	server.endpoints = endpoints
	server.simulatorDone = make(chan struct{})
	go func() {
		_ = simulator.Wait() // The simulator exits with the server, and prints its own errors.
		close(server.simulatorDone)
	}()
	return nil
}

// destroyServer kills a server that has cloud delays, and removes its data. It returns a function that starts an empty
// server with the same settings.
func (s *Servers) destroyServer(name string) (startAgain func() error, err error) {
	i := slices.IndexFunc(s.processes, func(p *process) bool { return p.name == name })
	old := s.processes[i]
	if err := old.cmd.Process.Kill(); err != nil {
		return nil, err
	}
	<-old.simulatorDone
	s.processes = slices.Delete(s.processes, i, i+1)
	cmd := exec.Command(old.cmd.Path, old.cmd.Args[1:]...)
	cmd.Env = old.cmd.Env
	return func() error { return s.startServer(name, cmd, old.endpoints...) }, os.RemoveAll(s.dataDir(name))
}
