//go:build !linux

package platform

import "time"

// AllowLateWakeups does nothing here: only Linux can be told.
func AllowLateWakeups(time.Duration) {}
