package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"stockade/internal/sleep"
	"stockade/router/api"
)

// maxTimeBytes limits how much of a response is read as a time.
const maxTimeBytes = 64

// Clock selects one of the clocks of a cluster. They differ while shard time lags.
type Clock int

const (
	// ShardClock dates sales and stock movements.
	ShardClock Clock = iota
	// WallClock is the clock of a node's machine. It dates the audit log, and the use and the expiration of API tokens.
	WallClock
)

// clockReading is what one response says about the clocks of a node. A time is zero if the response does not have it.
type clockReading struct {
	shardTime time.Time // Only the admin port reports it.
	date      time.Time // The node's wall clock in whole seconds, from the Date header.
}

// ServerTime returns the current time by one of the cluster's clocks. It uses the wall clock if the port does not report
// the shard time. Reading the wall clock takes a second longer unless the local clock agrees with the node's.
func (c *Client) ServerTime(ctx context.Context, clock Clock) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	base := c.urlsFromFirstResponsive(ctx)[0]
	sentAt := time.Now()
	reading, err := c.readClock(ctx, base)
	if err != nil {
		return time.Time{}, err
	}
	if clock == ShardClock && !reading.shardTime.IsZero() {
		return reading.shardTime, nil
	}
	now := time.Now()
	clocksAgree := !now.Before(reading.date) && sentAt.Before(reading.date.Add(time.Second))
	if reading.date.IsZero() || clocksAgree {
		return now, nil
	}
	// The date may be before the user's last action. The date of a second later is neither before this call nor in the
	// future.
	if !sleep.For(ctx, time.Second) {
		return time.Time{}, context.Cause(ctx)
	}
	later, err := c.readClock(ctx, base)
	if later.date.IsZero() {
		return reading.date, err
	}
	return later.date, nil
}

// readClock asks a node for its time. The request needs no permission, and even an error response has a date.
func (c *Client) readClock(ctx context.Context, base string) (reading clockReading, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/console/time", http.NoBody)
	if err != nil {
		return reading, fmt.Errorf("cannot read the time of the node at %s: %w", base, err)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return reading, unreachableError(base, err)
	}
	defer func() { _ = response.Body.Close() }()
	reading.date, _ = http.ParseTime(response.Header.Get("Date")) // A proxy may have removed the header.
	var shardTime api.Time
	if json.NewDecoder(io.LimitReader(response.Body, maxTimeBytes)).Decode(&shardTime) == nil && shardTime != 0 {
		reading.shardTime = shardTime.Time()
	}
	return reading, nil
}
