//go:build amd64 || arm64

package platform

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"stockade/internal/testutil/syscallgate"
)

var syncFunctions = map[string]func(*os.File) error{
	"Sync":      Sync,
	"SyncData":  SyncData,
	"WriteBack": WriteBack,
	"SyncDir":   func(f *os.File) error { return SyncDir(filepath.Dir(f.Name())) },
}

// TestSyncLetsOtherGoroutinesRun runs a copy of the test binary with one processor. The copy must respond on a socket
// while its fsync is blocked. The sleeps of Go's monitor thread are blocked too, so the result does not depend on how
// soon that thread would take the processor away.
func TestSyncLetsOtherGoroutinesRun(t *testing.T) {
	const functionEnv = "SYNC_FUNCTION_OF_TEST"
	if name := os.Getenv(functionEnv); name != "" {
		echoDuringSync(t, syncFunctions[name])
		return
	}
	for name := range syncFunctions {
		t.Run(name, func(t *testing.T) {
			sockets, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
			requireNoError(t, err)
			ours, theirs := os.NewFile(uintptr(sockets[0]), "socket"), os.NewFile(uintptr(sockets[1]), "socket")
			defer ours.Close()
			defer theirs.Close()

			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestSyncLetsOtherGoroutinesRun$")
			cmd.Env = append(os.Environ(), functionEnv+"="+name, "GOMAXPROCS=1", "TMPDIR="+t.TempDir())
			cmd.Stdin = theirs
			gate, err := syscallgate.Start(cmd, unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNC_FILE_RANGE, unix.SYS_NANOSLEEP)
			if errors.Is(err, syscallgate.ErrUnavailable) {
				t.Skip(err)
			}
			requireNoError(t, err)
			exited := make(chan struct{})
			go func() {
				defer close(exited)
				_ = cmd.Wait() // The end of the test kills the process.
			}()
			t.Cleanup(func() {
				<-exited
				gate.Close()
			})
			for {
				call, err := gate.Next()
				requireNoError(t, err)
				if call.Number != unix.SYS_NANOSLEEP {
					break
				}
				requireNoError(t, gate.Execute(call))
			}

			requireNoError(t, ours.SetDeadline(time.Now().Add(time.Minute)))
			_, err = ours.WriteString("?")
			requireNoError(t, err)
			if _, err := ours.Read(make([]byte, 1)); err != nil {
				t.Errorf("reading from the process during its fsync returned %v, want a response", err)
			}
		})
	}
}

func echoDuringSync(t *testing.T, sync func(*os.File) error) {
	go func() { _, _ = io.CopyN(os.Stdin, os.Stdin, 1) }() // Standard input is the socket.
	f, err := os.CreateTemp("", "")
	requireNoError(t, err)
	defer f.Close()
	requireNoError(t, sync(f))
}

func TestSyncReportsErrors(t *testing.T) {
	r, w, err := os.Pipe()
	requireNoError(t, err)
	defer w.Close()
	if err := SyncData(w); !errors.Is(err, unix.EINVAL) {
		t.Errorf("SyncData of a pipe returned %v, want %v", err, unix.EINVAL)
	}
	r.Close()
	if err := SyncData(r); err == nil {
		t.Error("SyncData of a closed file returned nil, want an error")
	}
}

func requireNoError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
