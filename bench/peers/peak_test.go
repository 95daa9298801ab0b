package peers

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"stockade/router/api"
	"stockade/router/client"
)

// peakLoad is a load that saturates a cluster of simulated machines.
type peakLoad struct {
	name            string
	callers         int
	disableBatching bool
	seconds         int
}

// TestPeak compares clients that follow the preferred node with clients that ignore it, on three nodes with equal CPU
// limits. Each sale starts on an idle cluster. The figures for each second show any oscillation.
func TestPeak(t *testing.T) {
	seconds, err := strconv.Atoi(os.Getenv("PEAK_SECONDS"))
	if err != nil || seconds < 1 {
		t.Skip("run this test with make peak")
	}
	// Catch signals, so that the control groups are always removed.
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	b := newBenchmark(t)
	order := []bool{true, false}
	for range rounds {
		for _, load := range []peakLoad{{"Unbatched", 192, true, seconds}, {"Batched", 1536, false, seconds}} {
			totals := make(map[bool]float64)
			for _, follows := range order {
				totals[follows] = b.measurePeak(ctx, load, follows)
			}
			b.record(noTarget, totals[true]/totals[false], "%s: following ÷ ignoring the preferred node", load.name)
		}
		slices.Reverse(order)
	}
	fmt.Println(b.resultTable)
}

// preferenceMeter counts the responses that name a preferred node, and can hide that header from the client.
type preferenceMeter struct {
	transport http.Transport
	hides     bool
	responses atomic.Int64
}

func (m *preferenceMeter) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := m.transport.RoundTrip(request)
	if err == nil && response.Header.Get(api.HeaderPreferredNode) != "" {
		m.responses.Add(1)
		if m.hides {
			response.Header.Del(api.HeaderPreferredNode)
		}
	}
	return response, err
}

// measurePeak runs a load on a new cluster, and returns the number of reservations.
func (b *benchmark) measurePeak(ctx context.Context, load peakLoad, follows bool) (total float64) {
	m := &limitedCluster{cluster: b.startCluster(b.builds[0], 3, 1)}
	defer m.close()
	for i, p := range m.processes {
		g, err := newCgroup(nodeName(i))
		b.must(err)
		m.groups = append(m.groups, g)
		b.must(g.add(p.cmd.Process.Pid))
	}
	m.awaitStableLeaders()
	meter := &preferenceMeter{transport: http.Transport{MaxIdleConnsPerHost: load.callers}, hides: !follows}
	config := client.Config{Nodes: m.StockadeAddrs, HTTP: &http.Client{Transport: meter}, DisableBatching: load.disableBatching}
	for range buyerClients {
		c, err := client.New(config)
		b.must(err)
		m.buyers = append(m.buyers, c)
	}
	time.Sleep(time.Second) // The setup must not count as load.
	m.setLimited(true)
	defer m.setLimited(false)

	var reserved atomic.Int64
	var callers sync.WaitGroup
	defer callers.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	for i := range load.callers {
		callers.Go(func() {
			for {
				if _, err := m.buyers[i%buyerClients].Reserve(ctx, "", api.ReserveRequest{SKU: "demo", Quantity: 1}); err != nil {
					cancel(err)
					return
				}
				reserved.Add(1)
			}
		})
	}
	var rates, preferring []int64
	for range load.seconds {
		time.Sleep(time.Second)
		b.must(context.Cause(ctx))
		rate := reserved.Swap(0)
		total += float64(rate)
		rates = append(rates, rate)
		preferring = append(preferring, meter.responses.Swap(0))
	}
	fmt.Printf("%s, following %v\n  reservations/s %v\n  responses/s with a preferred node %v\n", load.name, follows, rates, preferring)
	return total
}
