package peers

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/signal"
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
	for range rounds {
		b.comparePeaks(ctx, peakLoad{name: "Unbatched", callers: 192, disableBatching: true, seconds: seconds})
		b.comparePeaks(ctx, peakLoad{name: "Batched", callers: 1536, seconds: seconds})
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

// comparePeaks runs both sales at the same time, so that any other load on the machine affects them alike.
func (b *benchmark) comparePeaks(ctx context.Context, load peakLoad) {
	following := &peakSale{name: "following", load: load}
	ignoring := &peakSale{name: "ignoring", load: load, meter: preferenceMeter{hides: true}}
	sales := []*peakSale{following, ignoring}
	for _, s := range sales {
		s.cluster = b.startCluster(b.builds[0], 3, 1)
		defer s.close()
	}
	for _, s := range sales {
		s.prepare()
	}
	time.Sleep(time.Second) // The setup must not count as load.

	var callers sync.WaitGroup
	defer callers.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	for _, s := range sales {
		s.setLimited(true)
	}
	for caller := range load.callers {
		for _, s := range sales {
			callers.Go(func() { cancel(s.reserveUntilError(ctx, caller)) })
		}
	}
	for range load.seconds {
		time.Sleep(time.Second)
		b.must(context.Cause(ctx))
		for _, s := range sales {
			s.rates = append(s.rates, float64(s.reserved.Swap(0)))
			s.preferring = append(s.preferring, s.meter.responses.Swap(0))
		}
	}
	for _, s := range sales {
		fmt.Printf("%s, %s\n  reservations/s %v\n  responses/s with a preferred node %v\n", load.name, s.name, []float64(s.rates), s.preferring)
	}
	b.record(noTarget, following.rates[0]/ignoring.rates[0], "%s, first second: following ÷ ignoring", load.name)
	b.record(noTarget, following.rates.median()/ignoring.rates.median(), "%s, median second: following ÷ ignoring", load.name)
}

// peakSale is a load on a cluster of its own, with the figures for each second.
type peakSale struct {
	limitedCluster
	name     string
	load     peakLoad
	meter    preferenceMeter
	reserved atomic.Int64

	rates      samples
	preferring []int64
}

// prepare moves the nodes into control groups, and creates the clients.
func (s *peakSale) prepare() {
	for i, p := range s.processes {
		g, err := newCgroup(s.name + "-" + nodeName(i))
		s.must(err)
		s.groups = append(s.groups, g)
		s.must(g.add(p.cmd.Process.Pid))
	}
	s.awaitStableLeaders()
	s.meter.transport.MaxIdleConnsPerHost = s.load.callers
	config := client.Config{Nodes: s.StockadeAddrs, HTTP: &http.Client{Transport: &s.meter}, DisableBatching: s.load.disableBatching}
	for range buyerClients {
		c, err := client.New(config)
		s.must(err)
		s.buyers = append(s.buyers, c)
	}
}

func (s *peakSale) reserveUntilError(ctx context.Context, caller int) error {
	for {
		if _, err := s.buyers[caller%buyerClients].Reserve(ctx, "", api.ReserveRequest{SKU: "demo", Quantity: 1}); err != nil {
			return err
		}
		s.reserved.Add(1)
	}
}
