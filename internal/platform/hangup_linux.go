package platform

import (
	"errors"

	"golang.org/x/sys/unix"
)

// HasHungUp reports whether the peer of a socket has closed its side, even if input is still unread. It does not block.
func HasHungUp(fd uintptr) bool {
	ended := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
	n, err := unix.Poll(ended, 0)
	for errors.Is(err, unix.EINTR) {
		n, err = unix.Poll(ended, 0)
	}
	return n > 0 || err != nil
}
