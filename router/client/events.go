package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/go-json-experiment/json"

	"stockade/router/api"
)

const (
	// Present is the cursor that starts a stream with a snapshot of the current state, followed by all later
	// changes.
	Present = "0"

	// EventsCompacted means that the events after a cursor are no longer retained. Start again from [Present].
	EventsCompacted Code = "events-compacted"

	// streamIdleTimeout is how long a stream may be silent before the client abandons it. It is three times the
	// interval at which nodes send checkpoints.
	streamIdleTimeout = 45 * time.Second
	// maxEventBytes limits a line of the stream. It is twice the 4 MiB that an event can take.
	maxEventBytes = 8 << 20
	// streamBufferBytes is the size of the read buffer, which holds any event of a small cart.
	streamBufferBytes = 64 << 10
	// maxStreamErrorBytes limits how much of an error response to a stream request is read.
	maxStreamErrorBytes = 64 << 10
)

var errEventTooLarge = fmt.Errorf("an event exceeds %d bytes", maxEventBytes)

// Watch returns an iterator over the cluster's events. If after is empty, the stream starts now. If after is
// [Present], it starts with a snapshot. Otherwise, it resumes after the event with that cursor. Events
// have all of their lines, unless [Config.TruncateEvents] is set.
//
// If a node fails, Watch continues on another node without losing or duplicating changes. The iterator ends
// by yielding an empty event and an error in these cases:
//
//   - The context is done.
//   - Stockade rejects the request, for example with [EventsCompacted].
//   - No node is reachable when the stream starts.
//   - The stream has a line that is larger than any valid event.
func (c *Client) Watch(ctx context.Context, after string) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		for e, err := range c.Events(ctx, after) {
			if (e.Type != "" || err != nil) && !yield(e, err) {
				return
			}
		}
	}
}

// Events is like [Client.Watch], but also yields checkpoints. A checkpoint has a Cursor and no Type. The
// stream starts with a checkpoint, and has one about every 15 seconds while it is idle.
func (c *Client) Events(ctx context.Context, after string) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		extraQuery := "&full=true"
		if c.truncateEvents {
			extraQuery = ""
		}
		initialCursor := after
		var n *node
		for failures := 0; ; failures++ {
			cursorBefore := after
			n = c.nodes.pick(time.Now(), n)
			more, err := c.readEvents(ctx, n, &after, extraQuery, yield)
			if rejectsFullEvents(err) {
				more, err = c.readEvents(ctx, n, &after, "", yield)
			}
			if !more {
				return
			}
			unreachable := after == initialCursor && failures+1 >= c.nodes.size()
			if isFinalStreamError(err) || unreachable || ctx.Err() != nil {
				yield(api.Event{}, errors.Join(err, ctx.Err()))
				return
			}
			if after != cursorBefore {
				failures = 0
				n = nil // The stream made progress, so the reconnect is a first attempt, which avoids fallback nodes.
			}
			if !sleep(ctx, backoff(failures)) {
				yield(api.Event{}, ctx.Err())
				return
			}
		}
	}
}

// rejectsFullEvents reports whether err comes from a node that predates the parameter full. Such a node has no large
// carts, so its events are complete without the parameter.
func rejectsFullEvents(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.ContainsFunc(e.Problem.Errors, func(f api.FieldError) bool { return f.Parameter == "full" })
}

// isFinalStreamError reports whether a stream would fail with err again after a reconnect.
func isFinalStreamError(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Final || errors.Is(err, errEventTooLarge)
}

// readEvents yields the events from one node until the stream fails, and advances the cursor in after. It appends
// extraQuery to the query of its request. more is false if yield has returned false.
func (c *Client) readEvents(
	ctx context.Context, n *node, after *string, extraQuery string, yield func(api.Event, error) bool,
) (more bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idleTimer := time.AfterFunc(streamIdleTimeout, func() { cancel(errUnresponsive) })
	defer idleTimer.Stop()
	target := n.baseURL + "/v1/events?after=" + url.QueryEscape(*after) + extraQuery
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return true, err
	}
	// Without this header, nodes omit some events for the sake of older clients.
	req.Header.Set("Accept", "application/x-ndjson")
	if c.authorization != nil {
		req.Header["Authorization"] = c.authorization
	}
	opening, endOpening := context.WithCancel(ctx)
	stopMonitor := c.monitorResponsiveness(opening, n, probeDelay(c.defaultCallTimeout), cancel)
	res, err := c.http.Do(req)
	stopMonitor()
	endOpening()
	if err != nil {
		c.nodes.recordFailure(n, time.Now())
		c.triggerDiscovery()
		return true, err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		return true, streamRequestError(n, res)
	}
	c.nodes.recordSuccess(n)
	lines := bufio.NewReaderSize(res.Body, streamBufferBytes)
	for {
		line, err := readLine(lines)
		if err != nil {
			if errors.Is(context.Cause(ctx), errUnresponsive) {
				c.nodes.pauseUnresponsive(n, time.Now())
			}
			return true, fmt.Errorf("read events from %s: %w", n.baseURL, err)
		}
		idleTimer.Reset(streamIdleTimeout)
		var e api.Event
		if err := json.Unmarshal(bytes.TrimSpace(line), &e); err != nil {
			return true, fmt.Errorf("read events from %s: %w", n.baseURL, err)
		}
		if !hasRequiredFields(&e) {
			return true, fmt.Errorf("read events from %s: unexpected line %.200q: %w", n.baseURL, line, errMissingFields)
		}
		if !yield(e, nil) {
			return false, nil
		}
		*after = e.Cursor
	}
}

// readLine returns the next line of a stream, which is valid until the next read. Only a line that exceeds the
// reader's buffer is copied.
func readLine(r *bufio.Reader) ([]byte, error) {
	var line []byte
	for {
		part, err := r.ReadSlice('\n')
		if err == nil && line == nil {
			return part, nil
		}
		if len(line)+len(part) > maxEventBytes {
			return nil, errEventTooLarge
		}
		line = append(line, part...)
		if !errors.Is(err, bufio.ErrBufferFull) {
			return line, err
		}
	}
}

// streamRequestError converts an error response to a stream request into an error.
func streamRequestError(n *node, res *http.Response) error {
	e := &Error{Op: "events", Attempts: 1, Node: n.baseURL, Final: res.StatusCode/100 == 4}
	text, err := io.ReadAll(io.LimitReader(res.Body, maxStreamErrorBytes))
	if err == nil {
		e.Problem = new(api.Problem)
		err = json.Unmarshal(text, e.Problem)
	}
	if err != nil {
		return fmt.Errorf("%s returned %s: %.200q", n.baseURL, res.Status, bytes.TrimSpace(text))
	}
	return e
}
