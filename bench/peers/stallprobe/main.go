// Command stallprobe reports when its core does not run at all, for example because the host of a virtual machine has
// paused it. Start the command on one core and with a real-time priority, so that no ordinary process can delay it.
//
// Each line of the output has the start and the end of a stall, as Unix times in nanoseconds. The command exits when its
// parent has exited.
package main

import (
	"fmt"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	interval = 2 * time.Millisecond
	minStall = 3 * time.Millisecond
)

func main() {
	parent := os.Getppid()
	pause := unix.NsecToTimespec(interval.Nanoseconds())
	for last := time.Now(); os.Getppid() == parent; {
		// A raw call bypasses Go's scheduler, which would wake further threads. A signal only shortens the pause.
		_, _, _ = unix.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&pause)), 0, 0)
		now := time.Now()
		if due := last.Add(interval); now.Sub(due) >= minStall {
			fmt.Fprintln(os.Stdout, due.UnixNano(), now.UnixNano())
		}
		last = now
	}
}
