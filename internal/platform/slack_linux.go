package platform

import (
	"bytes"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// slackSetEnv marks a process that has been executed again: where the slack can't be kept, it is not tried for ever.
const slackSetEnv = "_STOCKADE_SLACK_SET"

// AllowLateWakeups has the kernel wake the threads of this process up to slack later than they ask for, so that it
// needs fewer interrupts. A thread gets this from the one that starts it, and Go's monitor thread, whose naps of
// 20 µs are most of all wake-ups, starts before any code of ours. So the program is executed once more: call this
// before anything else is done. Without success everything goes on as it was.
func AllowLateWakeups(slack time.Duration) {
	if os.Getenv(slackSetEnv) != "" || slack <= 0 || isDebuggerAttached() {
		return
	}
	path, err := os.Executable()
	if err != nil {
		return
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0) == nil {
		_ = syscall.Exec(path, os.Args, append(os.Environ(), slackSetEnv+"=1")) // returns only if it fails
	}
}

// isDebuggerAttached reports whether a debugger is attached, which would lose sight of an executed program.
func isDebuggerAttached() bool {
	status, err := os.ReadFile("/proc/self/status")
	return err == nil && !bytes.Contains(status, []byte("\nTracerPid:\t0\n"))
}
