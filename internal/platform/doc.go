// Package platform wraps the operating system features that the standard library does not offer portably. These
// include file locks, the CPU load of this process, a clock that keeps running while the machine is suspended, and
// fsyncs that do not stop other goroutines.
package platform
