//go:build !nethttp

package eventloop

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// yielder lets the goroutines that wait for the network run, if a saturated loop occupies the only core.
//
// runtime.Gosched is not enough for that. The Go runtime polls the network only when no goroutine is runnable, or after
// 10 ms, so each message from another node would wait that long. A yielder therefore blocks until the runtime has polled.
type yielder struct {
	file        *os.File // An eventfd, for which the runtime's poller reports each write.
	raw         syscall.RawConn
	signalOnce  func(uintptr) bool // It makes a read of file wait for one write, which it makes itself.
	hasSignaled bool
}

func newYielder() (*yielder, error) {
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("create eventfd: %w", err)
	}
	y := &yielder{file: os.NewFile(uintptr(fd), "eventfd")}
	y.raw, err = y.file.SyscallConn()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("poll eventfd: %w", err), y.file.Close())
	}
	increment := binary.NativeEndian.AppendUint64(nil, 1)
	y.signalOnce = func(uintptr) (isDone bool) {
		if y.hasSignaled {
			return true
		}
		y.hasSignaled = true
		_, err := unix.Write(fd, increment)
		return err != nil // After a failed write, nothing would end the wait.
	}
	return y, nil
}

func (y *yielder) close() { _ = y.file.Close() } // An error cannot lose any data.

// yield returns after the runtime has polled the network, and the goroutines with input have had their turn.
func (y *yielder) yield() {
	y.hasSignaled = false
	_ = y.raw.Read(y.signalOnce) // It cannot fail, because the file is open and has no deadline.
	runtime.Gosched()            // The runtime can resume this goroutine before the others that the poll has woken.
}
