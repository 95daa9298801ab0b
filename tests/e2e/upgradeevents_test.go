package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// These constants bound how long a test reads an event stream. A busy machine needs more than the minimum.
const (
	minEventReadTime = 150 * time.Millisecond
	maxEventReadTime = 3 * time.Second
)

// eventCursor returns the current position of a process's event stream.
func eventCursor(t *testing.T, p *proctest.Process) (cursor string) {
	t.Helper()
	readTime := minEventReadTime
	await.Eventually(t, p.ID+" reports a cursor", func() error {
		events, err := readEvents(p, "", readTime)
		readTime = min(2*readTime, maxEventReadTime)
		if err == nil {
			cursor = events[len(events)-1].Cursor
		}
		return err
	})
	return cursor
}

// expectSameEvents waits until all processes report the same events of the scenarios after a cursor.
func expectSameEvents(t *testing.T, all []*proctest.Process, cursor string) {
	t.Helper()
	nextReadTime := minEventReadTime
	await.Eventually(t, "all processes report the same events", func() error {
		readTime := nextReadTime
		nextReadTime = min(2*readTime, maxEventReadTime)
		var first map[string]string
		for i, p := range all {
			events, err := readEvents(p, cursor, readTime)
			if err != nil {
				return err
			}
			got := summarizeEvents(t, events)
			if i == 0 {
				first = got
			}
			if len(got) == 0 || !maps.Equal(got, first) {
				return fmt.Errorf("%s reports\n%v\n%s reports\n%v", all[0].ID, first, p.ID, got)
			}
		}
		return nil
	})
}

// readEvents reads a process's event stream for the given time, starting after a cursor or at the current position.
// It returns at least one event or checkpoint, or an error.
func readEvents(p *proctest.Process, cursor string, readTime time.Duration) (events []api.Event, err error) {
	address := "http://" + p.HTTP + "/v1/events"
	if cursor != "" {
		address += "?after=" + url.QueryEscape(cursor)
	}
	request, err := http.NewRequest(http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-Timeout-Ms", strconv.FormatInt(readTime.Milliseconds(), 10))
	got, err := apitest.Send(apitest.Client, request)
	if err != nil || got.Status != http.StatusOK || len(got.Body) == 0 {
		return nil, errors.Join(err, fmt.Errorf("%s returned %d %s", p.ID, got.Status, got.Body))
	}
	for line := range bytes.Lines(got.Body) {
		var event api.Event
		if err := json.Unmarshal(line, &event); err != nil {
			return nil, err
		}
		events = append(events, event)
	}
	return events, nil
}

// summarizeEvents describes each event of a scenario, by event ID. It omits most fields, because a version may add some.
func summarizeEvents(t *testing.T, events []api.Event) map[string]string {
	t.Helper()
	summaries := make(map[string]string)
	for _, e := range events {
		summary := fmt.Sprint(e.Type, " ", e.Timestamp, " ", e.Data.Change)
		if r := e.Data.Reservation; r != nil {
			summary += fmt.Sprint(" ", r.ID, " ", r.Status, " ", r.Lines)
		}
		if r := e.Data.Receipt; r != nil {
			summary += fmt.Sprint(" ", r.ID, " ", r.Lines)
		}
		if s := e.Data.SKU; s != nil {
			summary += fmt.Sprint(" ", s.SKU, " ", s.Version, " ", s.OnHand, " ", s.Paused)
		}
		if !strings.Contains(summary, scenarioPrefix) {
			continue
		}
		if summaries[e.ID] != "" {
			t.Errorf("event %s was reported twice: %s", e.ID, summary)
		}
		summaries[e.ID] = summary
	}
	return summaries
}
