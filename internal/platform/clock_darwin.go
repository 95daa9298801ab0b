package platform

import "golang.org/x/sys/unix"

// suspendAwareClock is a monotonic clock that keeps running while the machine is suspended, and whose rate is never
// adjusted.
const suspendAwareClock = unix.CLOCK_MONOTONIC_RAW
