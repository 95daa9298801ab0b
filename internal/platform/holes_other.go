//go:build !linux

package platform

import (
	"errors"
	"io/fs"
	"os"
)

// CheckHoleSupport returns errors.ErrUnsupported on this platform.
func CheckHoleSupport(*os.File, int64) error { return errors.ErrUnsupported }

// PunchHole returns errors.ErrUnsupported on this platform.
func PunchHole(*os.File, int64, int64) error { return errors.ErrUnsupported }

// SkipHole returns offset on this platform.
func SkipHole(_ *os.File, offset int64) int64 { return offset }

// AllocatedBytes returns the length of the file on this platform.
func AllocatedBytes(info fs.FileInfo) int64 { return info.Size() }
