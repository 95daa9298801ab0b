package admin

import (
	"net/http"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// skewedNode is an http.RoundTripper whose clock differs from the local one by its value. It does not
// report the shard time.
type skewedNode time.Duration

func (n skewedNode) RoundTrip(*http.Request) (*http.Response, error) {
	date := time.Now().Add(time.Duration(n)).UTC().Format(http.TimeFormat)
	return &http.Response{StatusCode: http.StatusNotFound, Header: http.Header{"Date": {date}}, Body: http.NoBody}, nil
}

func TestServerTimeIsDuringTheCall(t *testing.T) {
	for _, skew := range []time.Duration{0, 5 * time.Minute, -5 * time.Minute, 1500 * time.Millisecond} {
		simtime.Test(t, func(t *testing.T) {
			time.Sleep(700 * time.Millisecond) // The call starts in the middle of a second.
			start := time.Now().Add(skew)
			got, err := New("http://node", &http.Client{Transport: skewedNode(skew)}).ServerTime(t.Context(), ShardClock)
			end := time.Now().Add(skew)
			if err != nil || got.Before(start) || got.After(end) {
				t.Errorf("with a skew of %v, ServerTime returned %v, %v; want a time from %v to %v", skew, got, err, start, end)
			}
			if skew == 0 && !end.Equal(start) {
				t.Errorf("with equal clocks, ServerTime waited for %v, want no wait", end.Sub(start))
			}
		})
	}
}
