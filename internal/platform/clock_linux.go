package platform

import "golang.org/x/sys/unix"

// suspendAwareClock is a monotonic clock that keeps running while the machine is suspended.
const suspendAwareClock = unix.CLOCK_BOOTTIME
