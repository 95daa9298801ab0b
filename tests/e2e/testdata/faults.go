// This file is not part of the product. The end-to-end tests add it to cmd/stockade when they build a binary for fault
// injection. A test then patches a running process to call one of these functions in place of another.

package main

import (
	"os"
	"runtime"
	"syscall"
	"time"
)

// faults keeps the linker from discarding the functions, which nothing calls.
var faults = []any{faultPanic, faultHang, faultSlowSync, faultDiskFull}

func init() { runtime.KeepAlive(faults) }

// faultPanic can replace any function, because it does not return.
func faultPanic() { panic("a fault of the program") }

// faultHang can replace any function, because it does not return.
func faultHang() { select {} }

// faultSlowSync replaces platform.SyncData.
func faultSlowSync(*os.File) error {
	<-time.After(200 * time.Millisecond)
	return nil
}

// faultDiskFull replaces platform.SyncData.
func faultDiskFull(*os.File) error { return syscall.ENOSPC }
