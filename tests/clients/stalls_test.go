package clients

import "time"

// These limits of the clients decide which stalls can upset a test. No option of the clients makes them longer.
const (
	// probeDelay is how long a node must be silent before a client probes it.
	probeDelay = 250 * time.Millisecond
	// minProbeStall is the shortest stall that can make a stub seem silent. A client's wait can span two stalls.
	minProbeStall = probeDelay / 2

	// attemptTimeout is how long a client waits for a response before it retries.
	attemptTimeout = 2 * time.Second
	// minRetryStall is the shortest stall that can cause a retry. An attempt can span several stalls.
	minRetryStall = attemptTimeout / 4
	// minHoldStall replaces minRetryStall if a dozen steps must fit into one attempt, while the proxy holds its request.
	minHoldStall = attemptTimeout / 16
)
