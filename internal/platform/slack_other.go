//go:build !linux

package platform

import "time"

// SetTimerSlack does nothing on this platform, because only Linux supports timer slack.
func SetTimerSlack(time.Duration) {}
