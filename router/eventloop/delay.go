package eventloop

import "time"

// Delay describes how a request has waited for CPU time. It is zero if the request was not queued.
type Delay struct {
	QueueTime time.Duration
	MustShed  bool // The handler must reject the request, because the server is overloaded.
}

// delayKey is the context key of the Delay of a request that net/http serves.
type delayKey struct{}
