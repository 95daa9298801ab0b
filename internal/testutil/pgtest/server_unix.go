//go:build unix

package pgtest

import (
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"stockade/internal/testutil/suite"
)

// Server is a PostgreSQL server that belongs to one test, which may kill it.
type Server struct {
	Dir        string              // holds the data and the socket
	URL        string              // connects to the database postgres as the superuser
	Credential *syscall.Credential // set if the test runs as root, which the server must not

	bin string
	cmd *exec.Cmd
}

// RequireInstallation returns the directory of PostgreSQL's programs. It skips the test if they are not installed.
func RequireInstallation(t *testing.T) string {
	t.Helper()
	return filepath.Dir(suite.RequireProgram(t, "/usr/lib/postgresql/*/bin/initdb"))
}

// Start starts a server in a temporary directory, without waiting until it accepts connections. It skips the test if
// PostgreSQL is not installed.
func Start(t *testing.T) *Server {
	t.Helper()
	bin := RequireInstallation(t)
	dir, err := os.MkdirTemp("/tmp", "pg-*") // The socket path must be short, and reachable by the server's user.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	p := &Server{Dir: dir, bin: bin, URL: "postgres:///postgres?user=postgres&host=" + dir}
	if os.Getuid() == 0 {
		owner, err := user.Lookup("postgres")
		if err != nil {
			t.Skip(err)
		}
		uid, _ := strconv.ParseUint(owner.Uid, 10, 32)
		gid, _ := strconv.ParseUint(owner.Gid, 10, 32)
		p.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		if err := os.Chown(dir, int(uid), int(gid)); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := p.command("initdb", "-D", dir+"/data", "-U", "postgres", "-A", "trust", "--no-sync").CombinedOutput(); err != nil {
		t.Fatalf("initdb failed: %v: %s", err, out)
	}
	p.Start(t)
	t.Cleanup(p.Kill)
	return p
}

// command prepares one of the programs of PostgreSQL, which runs as the user of the server.
func (p *Server) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(p.bin, name), args...)
	cmd.Dir, cmd.SysProcAttr = p.Dir, &syscall.SysProcAttr{Credential: p.Credential, Setpgid: true}
	return cmd
}

// Start starts the server on its existing data.
func (p *Server) Start(t *testing.T) {
	t.Helper()
	p.cmd = p.command("postgres", "-D", p.Dir+"/data", "-k", p.Dir, "-c", "listen_addresses=")
	// All server processes inherit this pipe, so Kill waits for the last of them.
	p.cmd.Stderr = t.Output()
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
}

// Kill kills the server, and waits until its child processes have exited too. A new server cannot start while one
// of them still has the shared memory.
func (p *Server) Kill() {
	_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
	_ = p.cmd.Wait()
}
