// Package platform wraps the operating system features that the standard library does not offer portably. These
// include file locks, the CPU load of this process, a clock that keeps running while the machine is suspended,
// fsyncs that do not stop other goroutines, and large writes that do not delay those fsyncs.
package platform
