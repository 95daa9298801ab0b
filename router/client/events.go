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
	"time"

	"github.com/go-json-experiment/json"

	"stockade/router/api"
)

const (
	// Present is the cursor before everything: first comes what there is, then what changes.
	Present = "0"

	// EventsCompacted: the events after a cursor are not kept any more. Begin with Present.
	EventsCompacted Code = "events-compacted"

	// silence is how long a stream may bring nothing, three times what nodes allow themselves.
	silence = 45 * time.Second
	// maxEvent bounds a line of the stream: 32 lines, texts and the cursor of a thousand shards.
	maxEvent = 64 << 10
	// refusedEvents is how much is read of an answer that is no stream.
	refusedEvents = 64 << 10
)

// Watch follows what happens in the cluster: from now on if after is "", else behind the event that
// came with that cursor. When its node fails it goes on at another one, and nothing is missing or comes
// twice. Each event has a type, but the last one, which comes with an error: that of ctx, a final refusal
// such as EventsCompacted, or why no node could be read at the beginning.
func (c *Client) Watch(ctx context.Context, after string) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		for e, err := range c.Events(ctx, after) {
			if (e.Type != "" || err != nil) && !yield(e, err) {
				return
			}
		}
	}
}

// Events is Watch with the lines that have nothing but a cursor: the first one, and when there is nothing new.
func (c *Client) Events(ctx context.Context, after string) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		first := after
		for failures := 0; ; failures++ {
			began := after
			more, err := readEvents(ctx, c, &after, yield)
			if !more {
				return
			}
			unreachable := after == first && failures+1 >= c.nodes.size()
			if e := (*Error)(nil); errors.As(err, &e) && e.Final || unreachable || ctx.Err() != nil {
				yield(api.Event{}, errors.Join(err, ctx.Err()))
				return
			}
			if after != began {
				failures = 0
			}
			if !pause(ctx, backoff(failures)) {
				yield(api.Event{}, ctx.Err())
				return
			}
		}
	}
}

// readEvents reads from one node as long as it can, and moves the cursor. more is false when yield wants
// no more.
func readEvents(ctx context.Context, c *Client, after *string, yield func(api.Event, error) bool) (more bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silent := time.AfterFunc(silence, cancel)
	defer silent.Stop()
	n := c.nodes.pick(time.Now(), nil)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.base+"/v1/events?after="+url.QueryEscape(*after), nil)
	if err != nil {
		return true, err
	}
	req.Header.Set("Accept", "application/x-ndjson") // without it some events are left out, for earlier versions
	if c.authorization != nil {
		req.Header["Authorization"] = c.authorization
	}
	res, err := c.http.Do(req)
	if err != nil {
		c.nodes.failed(n, time.Now())
		c.wake()
		return true, err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		return true, refusedStream(n, res)
	}
	c.nodes.works(n)
	lines := bufio.NewReaderSize(res.Body, maxEvent)
	for {
		line, err := lines.ReadSlice('\n')
		if err != nil {
			return true, fmt.Errorf("read events of %s: %w", n.base, err)
		}
		silent.Reset(silence)
		var e api.Event
		if err := json.Unmarshal(bytes.TrimSpace(line), &e); err != nil {
			return true, fmt.Errorf("read events of %s: %w", n.base, err)
		}
		if !yield(e, nil) {
			return false, nil
		}
		*after = e.Cursor
	}
}

// refusedStream is the error of an answer that is no stream.
func refusedStream(n *node, res *http.Response) error {
	e := &Error{Op: "events", Attempts: 1, Node: n.base, Final: res.StatusCode/100 == 4}
	text, err := io.ReadAll(io.LimitReader(res.Body, refusedEvents))
	if err == nil {
		e.Problem = new(api.Problem)
		err = json.Unmarshal(text, e.Problem)
	}
	if err != nil {
		return fmt.Errorf("%s answered %s: %.200q", n.base, res.Status, bytes.TrimSpace(text))
	}
	return e
}
