// Package syscallgate holds selected system calls of a child process until the caller releases them. The child's
// thread blocks in the kernel, as it does on a slow disk. A fake that sleeps cannot show that effect, because a sleeping
// goroutine occupies no thread.
//
// The package uses seccomp notifications, which require Linux 5.8 or later and no privileges.
package syscallgate
