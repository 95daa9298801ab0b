package platform

import "golang.org/x/sys/unix"

// sleepClock goes on while the machine sleeps, and nobody changes its speed.
const sleepClock = unix.CLOCK_MONOTONIC_RAW
