package e2e

import (
	"context"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/sleep"
	"stockade/router/httpapi/xlsx"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	consoleTabs = 10
	// summaryInterval is how often the console's first page requests the summary of the last 24 hours.
	summaryInterval = 2 * time.Second
)

// compareThroughputWithViewers sells at full speed with and without viewers. It needs many pairs of rounds, because
// the rounds differ from each other by more than the cost of the viewers. Alternating the order within the pairs
// cancels out the growth of the cluster.
func (c *agedCluster) compareThroughputWithViewers(t *testing.T) {
	const (
		warmUp = 5 * time.Second
		pairs  = 10
	)
	round := time.Duration(numberFromEnv(t, "AGED_ROUND_SECONDS", 12)) * time.Second
	var ratios []float64
	totals := make(map[bool]float64)
	c.measure(t, "viewers", atFullSpeed, func(t *testing.T) {
		time.Sleep(warmUp)
		order := []bool{false, true}
		for range pairs {
			rates := make(map[bool]float64)
			for _, withViewers := range order {
				rates[withViewers] = c.measureRound(t, round, withViewers)
				totals[withViewers] += rates[withViewers]
			}
			t.Logf("checkouts/s: %.0f with viewers, %.0f without", rates[true], rates[false])
			ratios = append(ratios, rates[true]/rates[false])
			slices.Reverse(order)
		}
		t.Logf("with %d console tabs and an export, the sale keeps %.2f of its throughput (%.2f to %.2f in %d pairs of rounds)",
			consoleTabs, totals[true]/totals[false], slices.Min(ratios), slices.Max(ratios), pairs)
	})
}

// measureRound returns the checkouts per second of the running sale.
func (c *agedCluster) measureRound(t *testing.T, duration time.Duration, withViewers bool) float64 {
	began := time.Now()
	before := c.buyers.count.Load()
	if withViewers {
		c.runViewers(t, duration)
	} else {
		time.Sleep(duration)
	}
	return float64(c.buyers.count.Load()-before) / time.Since(began).Seconds()
}

// runViewers sends the requests of console tabs, which are spread over all nodes, and keeps exporting the longest report.
// It runs no browser, because staff do not run theirs on the cluster's machines.
func (c *agedCluster) runViewers(t *testing.T, duration time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), duration)
	defer cancel()
	var viewers sync.WaitGroup
	var streamBytes, summaryBytes, exportBytes atomic.Int64
	repeat := func(p *proctest.Process, path, mediaType string, pause time.Duration, received *atomic.Int64) {
		viewers.Go(func() {
			for ctx.Err() == nil && !t.Failed() {
				received.Add(downloadUntilCanceled(ctx, t, "http://"+p.Ops+path, mediaType))
				sleep.For(ctx, pause)
			}
		})
	}
	for tab := range consoleTabs {
		p := c.nodes[tab%len(c.nodes)]
		repeat(p, "/console/stream", "text/event-stream", 0, &streamBytes)
		repeat(p, "/console/draws", "application/json", summaryInterval, &summaryBytes)
		repeat(p, "/v1/sales/summary", "application/json", summaryInterval, &summaryBytes)
	}
	repeat(c.nodes[0], reportPath(longestReport), xlsx.MediaType, 0, &exportBytes)
	viewers.Wait()
	t.Logf("bytes received: %d of live data, %d of summaries, %d of the export", streamBytes.Load(), summaryBytes.Load(), exportBytes.Load())
}

// downloadUntilCanceled reads a response and returns its length. It reports any error before ctx ends.
func downloadUntilCanceled(ctx context.Context, t *testing.T, url, mediaType string) (length int64) {
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil) // The URL is valid.
	request.Header.Set("Accept", mediaType)
	response, err := apitest.Client.Transport.RoundTrip(request)
	if err == nil {
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Errorf("GET %s returned %s, want 200", url, response.Status)
		}
		length, err = io.Copy(io.Discard, response.Body)
	}
	if err != nil && ctx.Err() == nil {
		t.Errorf("GET %s: %v", url, err)
	}
	return length
}
