// Package platform has what differs between operating systems and no library has: locks of
// files, the processor time of this process, a clock that goes on while the machine sleeps,
// and how the names in a directory are made durable.
package platform
