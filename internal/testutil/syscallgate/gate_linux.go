package syscallgate

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Gate receives the held calls of one process. Its file is readable while a call is waiting, and can be passed to
// another process.
type Gate struct{ *os.File }

// Call is a held system call. Its layout is that of the kernel's struct seccomp_notif.
type Call struct {
	id     uint64
	thread uint32
	_      uint32
	Number uint32 // For example, unix.SYS_FSYNC.
	_      [12]byte
	args   [6]uint64
}

// OpenFile opens the file whose descriptor is the call's first argument.
func (c Call) OpenFile() (*os.File, error) {
	return os.Open(fmt.Sprintf("/proc/%d/fd/%d", c.thread, c.args[0]))
}

// isProbe reports whether a call has no file, and only finds out whether the kernel offers it. Next does not hold such a call.
func (c Call) isProbe() bool { return c.Number == unix.SYS_SYNC_FILE_RANGE && int32(c.args[0]) == -1 }

// ErrUnavailable means that the kernel or a sandbox does not offer seccomp notifications.
var ErrUnavailable = errors.New("cannot intercept system calls")

// Start starts cmd, and holds each of its system calls that has one of the numbers. The caller must close the Gate.
func Start(cmd *exec.Cmd, numbers ...uint32) (Gate, error) {
	var gate Gate
	started := make(chan error)
	// A process inherits the filter of the thread that starts it. The filter cannot be removed, and the gate stays
	// open until that thread has ended too.
	go runOnDisposableThread(func() {
		var err error
		if gate, err = filterThread(numbers); err != nil {
			started <- err
			return
		}
		if err := cmd.Start(); err != nil {
			started <- errors.Join(err, gate.Close())
			return
		}
		pid := cmd.Process.Pid
		started <- nil
		// The goroutine ends with the process, because the end of the thread would trigger the command's Pdeathsig.
		_ = retryInterrupted(func() error { return unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil) })
	})
	err := <-started
	return gate, err
}

// runOnDisposableThread calls f on a thread that ends afterward. It must be the first function of a goroutine.
func runOnDisposableThread(f func()) {
	runtime.LockOSThread()
	if unix.Gettid() != unix.Getpid() {
		f()
		return
	}
	// Go never ends the main thread. While this goroutine occupies it, a new goroutine gets another thread.
	defer runtime.UnlockOSThread()
	var other sync.WaitGroup
	other.Go(func() { runOnDisposableThread(f) })
	other.Wait()
}

// filterThread installs a seccomp filter on the current thread.
func filterThread(numbers []uint32) (Gate, error) {
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // Load the call's number.
	for _, number := range numbers {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: number, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}

	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return Gate{}, os.NewSyscallError("prctl", err)
	}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP,
		unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return Gate{}, errors.Join(ErrUnavailable, os.NewSyscallError("seccomp", errno))
	}
	return Gate{os.NewFile(fd, "seccomp")}, nil
}

// Next waits for the next call, which stays blocked until Execute or Skip. It returns io.EOF once the process has
// exited and its parent has waited for it.
func (g Gate) Next() (Call, error) {
	for {
		poll := []unix.PollFd{{Fd: int32(g.Fd()), Events: unix.POLLIN}}
		_, err := unix.Poll(poll, -1)
		switch {
		case err != nil && !errors.Is(err, unix.EINTR):
			return Call{}, os.NewSyscallError("poll", err)
		case poll[0].Revents&(unix.POLLHUP|unix.POLLNVAL) != 0:
			return Call{}, io.EOF
		case poll[0].Revents&unix.POLLIN != 0:
			var call Call
			err := g.ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call))
			if err == nil && call.isProbe() {
				if err = g.Execute(call); err == nil {
					continue
				}
			}
			if !errors.Is(err, errCallAbandoned) {
				return call, err
			}
		}
	}
}

// Execute lets the kernel execute a held call.
func (g Gate) Execute(c Call) error { return g.release(c, unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE) }

// Skip makes a held call succeed without executing it.
func (g Gate) Skip(c Call) error { return g.release(c, 0) }

// errCallAbandoned means that a signal has interrupted a held call. The process repeats the call, unless it exits.
const errCallAbandoned = unix.ENOENT

func (g Gate) release(c Call, flags uint32) error {
	response := struct { // This is the kernel's struct seccomp_notif_resp.
		id    uint64
		_     [12]byte
		flags uint32
	}{id: c.id, flags: flags}
	if err := g.ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response)); !errors.Is(err, errCallAbandoned) {
		return err
	}
	return nil
}

func (g Gate) ioctl(request uintptr, argument unsafe.Pointer) error {
	return retryInterrupted(func() error {
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, g.Fd(), request, uintptr(argument)); errno != 0 {
			return os.NewSyscallError("ioctl", errno)
		}
		return nil
	})
}

func retryInterrupted(call func() error) error {
	for {
		if err := call(); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
