package platform

import "golang.org/x/sys/unix"

// sleepClock is a monotonic clock that keeps running while the machine is suspended, and whose rate is never
// adjusted.
const sleepClock = unix.CLOCK_MONOTONIC_RAW
