package peers

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	// patternCallers is the number of concurrent callers with which the throughput of a pattern is measured.
	patternCallers = 64
	// maxPatternRate is more reservations per second than any pattern reaches. It determines the stock of a round.
	maxPatternRate = 100_000
)

// crashSafePeers lists the peers that must handle killed clients correctly.
var crashSafePeers = map[string]bool{
	"stockade": true, "stockade-go": true, "pg-order": true, "pg-skip-locked": true, "redis-lua": true, "redis-lua-wait": true,
}

// patternResult contains the correctness and the throughput of one reservation pattern.
type patternResult struct {
	Kind
	crash crashFindings
	rates samples
}

// comparePatterns measures every reservation pattern, and prints the table of the performance page. It asserts correctness
// only for the patterns in crashSafePeers.
func (b *benchmark) comparePatterns() {
	var results []patternResult
	for _, k := range Kinds() {
		b.Run(k.Name, func(t *testing.T) {
			p := openPeer(t, k)
			r := patternResult{Kind: k, crash: runCrashSale(t, p)}
			if crashSafePeers[k.Name] && !r.crash.isCorrect() {
				t.Errorf("%d orders were accepted with the result %v, want %d and no fault", r.crash.sold, r.crash, crashStock)
			}
			for range rounds {
				r.rates = append(r.rates, measurePeerRate(t, p))
			}
			results = append(results, r)
		})
	}
	fmt.Printf("\n%s\n", patternTable(results))
}

// openPeer starts a peer and its servers.
func openPeer(t testing.TB, k Kind) Peer {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	s := startTestServers(t, k.servers)
	t.Cleanup(cancel)
	p, err := k.open(ctx, s)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// measurePeerRate starts a new sale, and returns the reservations per second of callers that never pause.
func measurePeerRate(t *testing.T, p Peer) float64 {
	if err := p.ResetStock(t.Context(), int(maxPatternRate*measurementDuration.Seconds())); err != nil {
		t.Fatal(err)
	}
	runCallers(t, func(int) error { // Open the connections before the measurement.
		if s, ok := p.(interface{ connect(context.Context) error }); ok {
			return s.connect(t.Context())
		}
		_, err := p.ReadState(t.Context())
		return err
	})
	var sold atomic.Int64
	began := time.Now()
	runCallers(t, func(caller int) error {
		for n := 0; time.Since(began) < measurementDuration; n++ {
			outcome, err := p.Reserve(t.Context(), fmt.Sprint(began.UnixNano(), "-", caller, "-", n))
			if err != nil {
				return err
			}
			if outcome == Sold {
				sold.Add(1)
			}
		}
		return nil
	})
	return float64(sold.Load()) / time.Since(began).Seconds()
}

// runCallers calls do concurrently for each caller, and waits for all calls.
func runCallers(t *testing.T, do func(caller int) error) {
	var callers sync.WaitGroup
	for i := range patternCallers {
		callers.Go(func() {
			if err := do(i); err != nil {
				t.Error(err)
			}
		})
	}
	callers.Wait()
}

// patternTable formats the results as a Markdown table.
func patternTable(results []patternResult) string {
	var text strings.Builder
	text.WriteString("| Pattern | Replicated | Orders accepted | Result | Reservations/s |\n|---|---|---|---|---|\n")
	for _, r := range results {
		isReplicated := "No"
		if r.servers&replicated != 0 {
			isReplicated = "Yes"
		}
		fmt.Fprintf(&text, "| %s | %s | %d | %v | %v |\n", r.About, isReplicated, r.crash.sold, r.crash, r.rates)
	}
	return text.String()
}
