package eventloop

import "time"

// Priority orders the requests of a server that is short of CPU time.
type Priority uint8

const (
	// PriorityLow requests start only while no other request is queued.
	PriorityLow Priority = iota
	// PriorityNormal requests start before those with PriorityLow.
	PriorityNormal
	// PriorityUrgent requests are never queued or shed.
	PriorityUrgent
)

// Delay describes how a request has waited for CPU time. It is zero if the request was not queued.
type Delay struct {
	QueueTime time.Duration
	MustShed  bool // The handler must reject the request, because the server is overloaded.
}

// delayKey is the context key of the Delay of a request that net/http serves.
type delayKey struct{}
