package exporter

import (
	"log/slog"
	"sync"
	"time"
)

// A stream retries several times per second. The log gets only the first failures of each interval, which are enough to
// show the errors of different nodes.
const (
	reconnectLogInterval = 30 * time.Second
	maxLogsPerInterval   = 4
)

// LogReconnects returns a function for client.Config.OnStreamError that logs the errors. It is safe for concurrent use.
func LogReconnects(log *slog.Logger) func(error) {
	var (
		mu            sync.Mutex
		intervalStart time.Time
		logged        int
	)
	return func(err error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(intervalStart) >= reconnectLogInterval {
			intervalStart = time.Now()
			logged = 0
		}
		if logged < maxLogsPerInterval {
			logged++
			log.Warn("cannot read events from the cluster; reconnecting", "error", err)
		}
	}
}
