package platform

import "golang.org/x/sys/unix"

// sleepClock goes on while the machine sleeps.
const sleepClock = unix.CLOCK_BOOTTIME
