package admin

import (
	"context"
	"net/http"
	"slices"
	"time"
)

const (
	// An admin port has maxProbeTime to respond to a probe, or the command's remaining time divided by
	// remainingTimeToProbeRatio if that is shorter.
	maxProbeTime              = time.Second
	remainingTimeToProbeRatio = 5
)

// urlsFromFirstResponsive returns the base URLs in the order in which to try them. The list starts with the first URL
// that responds to a probe in time, and the URLs before that one move to the end. Probing replaces a retry of the
// request itself, because many commands are not safe to send twice.
func (c *Client) urlsFromFirstResponsive(ctx context.Context) []string {
	if len(c.baseURLs) < 2 {
		return c.baseURLs
	}
	for i, base := range c.baseURLs {
		if c.respondsToProbe(ctx, base) {
			return slices.Concat(c.baseURLs[i:], c.baseURLs[:i])
		}
	}
	return c.baseURLs
}

// respondsToProbe reports whether the admin port at base responds to a probe in time, with any status.
func (c *Client) respondsToProbe(ctx context.Context, base string) bool {
	limit := maxProbeTime
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/remainingTimeToProbeRatio)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	probe, err := http.NewRequestWithContext(ctx, http.MethodHead, base+"/livez", http.NoBody)
	if err != nil {
		return false
	}
	response, err := c.http.Do(probe)
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return true
}
