package platform

import (
	"io/fs"
	"os"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

func init() { mapSlowClock(os.Getenv("SLOW_CLOCK_FILE")) }

// mapSlowClock switches the runtime to the clock in a file. That clock must still equal the host's.
func mapSlowClock(path string) {
	file, err := os.Open(path)
	if err != nil {
		panic("this build is only for make bench, which sets SLOW_CLOCK_FILE: " + err.Error())
	}
	defer file.Close()
	size := int(unsafe.Sizeof(runtime.SlowClockSchedule{}))
	memory, err := unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	runtime.SlowClock = (*runtime.SlowClockSchedule)(unsafe.Pointer(&memory[0]))
}

// Monotonic returns the time of the slow clock. It also calls the original function, so that it is not cheaper.
func Monotonic() time.Duration {
	hostMonotonic()
	return time.Duration(runtime.SlowNanotime())
}

// readOptionalFile hides the CPU quota, and the time for which threads wait for the host's core. By the slow clock, the
// process has one whole core to itself. The CPU meter then takes its cores from GOMAXPROCS, and its other sources, the
// CPU time and the scheduling delay, are already those of such a machine.
func readOptionalFile(fs.FS, string) string { return "" }
