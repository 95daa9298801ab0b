package client

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// batchesPerQuota is the number of full batches that fit into the quota of one second. The server accepts a batch
	// that exceeds the remaining quota, and then rejects all requests until the quota has recovered.
	batchesPerQuota = 4
	// blockedRoutePause is how long the client avoids a batch route that seems to be blocked or missing.
	blockedRoutePause = time.Minute
)

// batchLimits holds the limits on batches that the client learns from responses. It is safe for concurrent use.
type batchLimits struct {
	maxCalls    atomic.Int64 // It is 0 until a response has shown whether the token has a rate limit.
	pausedUntil sync.Map     // It maps a *batchRoute to the time.Time until which the client does not use the route.
}

// maxBatchSize returns the number of calls that the route's next batch may have. It returns 0 if the client does not use
// the route.
func (c *Client) maxBatchSize(route *batchRoute) int {
	pausedUntil, wasPaused := c.batchLimits.pausedUntil.Load(route)
	isPaused := wasPaused && time.Now().Before(pausedUntil.(time.Time))
	if c.disableBatching || isPaused || c.lifetime.Err() != nil {
		return 0
	}
	return max(1, int(c.batchLimits.maxCalls.Load()))
}

// recordRejection pauses a route if the status of a rejected batch suggests that a gateway blocks the route, or that
// the server lacks it.
func (l *batchLimits) recordRejection(route *batchRoute, status int, now time.Time) {
	if status == http.StatusForbidden || status == http.StatusNotFound || status == http.StatusMethodNotAllowed {
		l.pausedUntil.Store(route, now.Add(blockedRoutePause))
	}
}

// recordRateLimit adapts the size of batches to the RateLimit-Policy header of a response, which may be empty.
func (l *batchLimits) recordRateLimit(policy string, result *attemptResult) {
	if quota, ok := parseQuota(policy); ok {
		l.maxCalls.Store(min(max(1, quota/batchesPerQuota), maxBatchCalls))
		return
	}
	switch {
	case result.outcome == outcomeSucceeded:
		l.maxCalls.Store(maxBatchCalls)
	case result.outcome == outcomeRejected && !result.fromProxy && result.problem.Status != http.StatusUnauthorized:
		// A node can reject a request before it reads the token, so a rejection does not remove a known limit. A
		// temporary error shows nothing, because it can come from a node that is still starting.
		l.maxCalls.CompareAndSwap(0, maxBatchCalls)
	}
}

// parseQuota returns the requests per second in a RateLimit-Policy header, such as `"requests";q=5000;w=1`.
func parseQuota(policy string) (quota int64, ok bool) {
	_, parameters, found := strings.Cut(policy, `"requests";q=`)
	if !found {
		return 0, false
	}
	digits, _, _ := strings.Cut(parameters, ";")
	quota, err := strconv.ParseInt(digits, 10, 64)
	return quota, err == nil
}
