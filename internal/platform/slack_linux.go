package platform

import (
	"bytes"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// reexecMarkerEnv is the environment variable that marks a process that has already re-executed itself. It prevents an
// endless loop.
const reexecMarkerEnv = "_STOCKADE_SLACK_SET"

// SetTimerSlack lets the kernel wake this process's threads up to slack later than they request, which reduces the
// number of interrupts.
//
// A thread inherits its timer slack from the thread that starts it. Go's monitor thread, whose 20 µs sleeps cause
// most wake-ups, starts before any application code. SetTimerSlack therefore re-executes the program, and must be
// called before anything else. If any step fails, it returns and the process continues.
func SetTimerSlack(slack time.Duration) {
	if os.Getenv(reexecMarkerEnv) != "" || slack <= 0 || isDebuggerAttached() {
		return
	}
	path, err := os.Executable()
	if err != nil {
		return
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0) == nil {
		_ = syscall.Exec(path, os.Args, append(os.Environ(), reexecMarkerEnv+"=1")) // returns only if it fails
	}
}

// isDebuggerAttached reports whether a debugger is attached. A debugger would lose track of a re-executed program.
func isDebuggerAttached() bool {
	status, err := os.ReadFile("/proc/self/status")
	return err == nil && !bytes.Contains(status, []byte("\nTracerPid:\t0\n"))
}
