package exporter

import (
	"context"
	"iter"
	"log/slog"
	"time"

	"stockade/router/api"
	"stockade/router/client"
)

// A stream retries several times per second. The log gets only the first failures of each interval, which are enough to
// show the errors of different nodes.
const (
	reconnectLogInterval = 30 * time.Second
	maxLogsPerInterval   = 4
)

// LogReconnects returns a stream that logs the failures after which the client reconnects by itself.
func LogReconnects(stream EventStream, log *slog.Logger) EventStream {
	return func(ctx context.Context, after string) iter.Seq2[api.Event, error] {
		var intervalStart time.Time
		var logged int
		logFailure := func(err error) {
			if time.Since(intervalStart) >= reconnectLogInterval {
				intervalStart = time.Now()
				logged = 0
			}
			if logged < maxLogsPerInterval {
				logged++
				log.Warn("cannot read events from the cluster; reconnecting", "error", err)
			}
		}
		return stream(client.WithStreamErrorHandler(ctx, logFailure), after)
	}
}
