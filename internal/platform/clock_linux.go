package platform

import "golang.org/x/sys/unix"

// sleepClock is a monotonic clock that keeps running while the machine is suspended.
const sleepClock = unix.CLOCK_BOOTTIME
