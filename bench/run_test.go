package bench

import (
	"context"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
)

// TestEveryWorkload runs each workload against a correct cluster. Every part of the result must have data, and the
// stock verification must pass.
func TestEveryWorkload(t *testing.T) {
	for _, w := range Workloads() {
		if w.Name == CrowdWorkload {
			continue // TestRunCrowd covers it.
		}
		t.Run(w.Name, func(t *testing.T) {
			f := newFakeCluster(t, "")
			cfg := f.config(w.Name)
			cfg.Arrivals, cfg.Rate = Constant, 400
			r := runOnce(t, &cfg)
			if !r.Proof.Holds() || r.Proof.Sold == 0 || r.Rates.Accepted == 0 || r.Cluster.Nodes != 2 || r.Cluster.Version != "test" {
				t.Errorf("got %+v, %+v and %+v, want a passing proof, accepted requests and two nodes of version test", r.Proof, r.Rates, r.Cluster)
			}
			names := make(map[string]int64)
			for _, op := range r.Operations {
				for _, o := range op.Outcomes {
					names[op.Name+" "+o.Outcome] = o.Count
				}
			}
			if (w.Name == "sellout" || w.Name == "restock") != (names["reserve sold_out"] > 0) {
				t.Errorf("got the outcomes %v, want sold_out in exactly the sellout and restock workloads", names)
			}
			if (w.Name == "mix") != (names["confirm accepted"] > 0 && names["cancel accepted"] > 0) {
				t.Errorf("got the outcomes %v, want confirms and cancels in exactly the mix workload", names)
			}
			f.mu.Lock()
			defer f.mu.Unlock()
			if f.longestTTL != 10*time.Minute {
				t.Errorf("the longest TTL is %v, want the ten minutes by which it outlasts a short run", f.longestTTL)
			}
			if w.defaultBatchSize == 0 && w.Name != "sellout" && r.Proof.AcceptedRetries == 0 {
				t.Error("no reservation was retried, want some")
			}
			if w.defaultBatchSize > 0 && r.Settings.RetryFraction != 0 {
				t.Errorf("the result claims to have repeated %v of the reservations, want 0 for batches", r.Settings.RetryFraction)
			}
		})
	}
}

// TestRatesExcludeTheWaitForFollowUps checks that the rates and the windows end with the last reservation. The
// confirmations and cancellations after it must still be counted.
func TestRatesExcludeTheWaitForFollowUps(t *testing.T) {
	f := newFakeCluster(t, "")
	cfg := f.config("mix")
	cfg.Arrivals, cfg.Rate = Constant, 400
	r := runOnce(t, &cfg)

	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.followUps) == 0 {
		t.Fatal("the cluster received no follow-up, want some")
	}
	// Most buyers think for longer than the run lasts.
	lateFollowUp := f.followUps[len(f.followUps)*9/10].Sub(r.Started).Seconds()
	lastWindow := r.Windows[len(r.Windows)-1]
	if windowsEnd := lastWindow.At + lastWindow.Seconds; r.Seconds >= lateFollowUp || windowsEnd >= lateFollowUp {
		t.Errorf("the rates cover %.3f s and the windows %.3f s, want both to end before the last tenth of the follow-ups, from %.3f s",
			r.Seconds, windowsEnd, lateFollowUp)
	}
	if accepted := int(math.Round(r.Rates.Accepted * r.Seconds)); accepted != f.reservationCount {
		t.Errorf("the accepted rate amounts to %d reservations, want the %d that the cluster accepted", accepted, f.reservationCount)
	}
	var counted int64
	for _, op := range r.Operations {
		if op.Name == "confirm" || op.Name == "cancel" {
			counted += op.Outcomes[0].Count
		}
	}
	if counted != int64(len(f.followUps)) {
		t.Errorf("the result counts %d follow-ups, want the %d that the cluster received", counted, len(f.followUps))
	}
}

func runOnce(t *testing.T, cfg *Config) *Result {
	t.Helper()
	suite.Require(t, suite.Full) // It uses real time and needs an idle CPU core.
	r, err := Run(t.Context(), *cfg, "test", nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestProofNotices checks that the stock verification detects each fault of the fake cluster.
func TestProofNotices(t *testing.T) {
	for _, row := range []struct {
		fault, workload string
		stock           int64
		noticed         func(p *Proof) bool
	}{
		{"oversell", "hot", 20, func(p *Proof) bool { return p.Oversold > 0 }},
		{"forget", "hot", 0, func(p *Proof) bool { return p.Lost > 0 }},
		{"duplicate", "hot", 0, func(p *Proof) bool { return p.Duplicates > 0 }},
		{"strand", "hot", 20, func(p *Proof) bool { return p.Stranded == 3 }},
		{"unbalanced", "hot", 0, func(p *Proof) bool { return len(p.UnbalancedSKUs) == 1 }},
		{"forget", "batch", 0, func(p *Proof) bool { return p.Lost > 0 }},
		{"oversell", "restock", 20, func(p *Proof) bool { return p.Oversold > 0 }},
	} {
		f := newFakeCluster(t, row.fault)
		cfg := f.config(row.workload)
		cfg.Stock = row.stock
		if r := runOnce(t, &cfg); r.Proof.Holds() || !row.noticed(&r.Proof) {
			t.Errorf("fault %s: got the proof %+v, want it to detect the fault", row.fault, r.Proof)
		}
	}
}

// TestStallCountsTowardLatency checks that the latency of requests that are due during a stall counts from when
// they were due, although they could not be sent then.
func TestStallCountsTowardLatency(t *testing.T) {
	f := newFakeCluster(t, "")
	cfg := f.config("hot")
	cfg.Arrivals = Constant
	cfg.Rate = 200
	cfg.Connections = 1
	cfg.Duration = time.Second
	f.stall = make(chan struct{})
	time.AfterFunc(600*time.Millisecond, func() { close(f.stall) })
	r := runOnce(t, &cfg)
	// The first request is stalled from 5 ms on. About 119 more become due behind it, and half of those wait for
	// more than 300 ms.
	o := r.Operations[0].Outcomes[0]
	slow := 1.0
	for _, p := range o.Curve {
		if p.Ms <= 300 {
			slow = 1 - p.Percentile/100
		}
	}
	if o.Count < 150 || slow < 0.1 || o.Max < 500 || r.Driver.NoIdleConnFraction < 0.3 {
		t.Errorf("got %d requests, a slow fraction of %.2f, a maximum of %.0f ms and a crowded fraction of %.2f, "+
			"want at least 150, 0.1, 500 and 0.3", o.Count, slow, o.Max, r.Driver.NoIdleConnFraction)
	}
}

// TestOverdueRequestsAreNotSent checks that the driver drops requests whose deadline passes before a connection is
// idle.
func TestOverdueRequestsAreNotSent(t *testing.T) {
	f := newFakeCluster(t, "")
	cfg := f.config("hot")
	cfg.Arrivals = Constant
	cfg.Rate = 500
	cfg.Connections = 1
	cfg.Duration = time.Second
	cfg.Timeout = 100 * time.Millisecond
	cfg.RetryFraction = 0
	f.stall = make(chan struct{})
	time.AfterFunc(400*time.Millisecond, func() { close(f.stall) })
	r := runOnce(t, &cfg)
	counts := make(map[string]int64)
	for _, o := range r.Operations[0].Outcomes {
		counts[o.Outcome] = o.Count
	}
	if counts["gave_up"] < 50 || counts["accepted"] < 50 || !r.Proof.Holds() {
		t.Errorf("got %v and %+v, want at least 50 gave_up, 50 accepted and a passing proof", counts, r.Proof)
	}
	if requested := counts["gave_up"] + counts["accepted"] + counts["unknown"]; requested != 499 || r.Rates.Completed > 499 {
		t.Errorf("got the outcomes %v and the rates %+v, want 499 requests in total", counts, r.Rates)
	}
}

// TestDeadlinesCountFromWhenRequestsAreDue checks that the wait for a connection reduces a request's timeout, and
// that a request is not sent after waiting longer than MaxConnectionWait.
func TestDeadlinesCountFromWhenRequestsAreDue(t *testing.T) {
	f := newFakeCluster(t, "")
	cfg := f.config("hot")
	cfg.Arrivals = Constant
	cfg.Rate = 500
	cfg.Connections = 1
	cfg.Duration = time.Second
	cfg.RetryFraction = 0
	cfg.Timeout, cfg.MaxConnectionWait = 10*time.Second, 200*time.Millisecond
	f.stall = make(chan struct{})
	time.AfterFunc(400*time.Millisecond, func() { close(f.stall) })
	r := runOnce(t, &cfg)
	var gaveUp int64
	for _, o := range r.Operations[0].Outcomes {
		if o.Outcome == "gave_up" {
			gaveUp = o.Count
		}
	}
	if gaveUp < 50 || r.Settings.MaxConnectionWait != 0.2 {
		t.Errorf("%d requests were dropped with the settings %+v, want at least 50 and a maximum wait of 0.2 s", gaveUp, r.Settings)
	}
	if least := f.shortestTimeout(); least > 9950*time.Millisecond || least < 9*time.Second {
		t.Errorf("the shortest timeout was %v, want 9s to 9.95s after subtracting the wait", least)
	}
}

// TestInterruptedRun checks that an interrupted run returns its partial result and verifies the stock.
func TestInterruptedRun(t *testing.T) {
	f := newFakeCluster(t, "")
	cfg := f.config("hot")
	cfg.Arrivals = Constant
	cfg.Rate = 100
	cfg.Duration = time.Hour
	ctx, stop := context.WithCancel(t.Context())
	r, err := Run(ctx, cfg, "test", func(l Progress) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if l.Phase == "run" && f.reservationCount > 0 {
			stop()
		}
	})
	if err != nil || !r.Interrupted || !r.Proof.Holds() || r.Proof.Sold == 0 || r.Seconds > 60 {
		t.Errorf("Run returned %+v, %v, want an interrupted result with a passing proof", r, err)
	}
}

// TestUnreachableCluster checks that an unreachable admin port is an error, and that an unreachable data port gives
// unknown outcomes.
func TestUnreachableCluster(t *testing.T) {
	cfg := DefaultConfig()
	cfg.AdminURL = "http://127.0.0.1:1"
	if _, err := Run(t.Context(), cfg, "test", nil); err == nil {
		t.Error("Run succeeded with an unreachable admin port, want an error")
	}
	f := newFakeCluster(t, "")
	cfg = f.config("hot")
	cfg.Nodes = []string{"127.0.0.1:1"}
	r := runOnce(t, &cfg)
	if r.Rates.Accepted != 0 || r.Operations[0].Outcomes[0].Outcome != "unknown" {
		t.Errorf("got %+v with an unreachable data port, want only unknown outcomes", r.Operations)
	}
}

// TestCertificateForAnotherName checks that a run does not start if a node's certificate lacks its address.
// Otherwise, all requests to that node would fail without an explanation.
func TestCertificateForAnotherName(t *testing.T) {
	f := newFakeCluster(t, "")
	secure := httptest.NewTLSServer(f.Config.Handler) // its certificate has 127.0.0.1, and not localhost
	defer secure.Close()
	cfg := f.config("hot")
	cfg.AdminURL, cfg.TLS = secure.URL, secure.Client().Transport.(*http.Transport).TLSClientConfig
	cfg.Nodes = []string{strings.Replace(secure.Listener.Addr().String(), "127.0.0.1", "localhost", 1)}
	if _, err := Run(t.Context(), cfg, "test", nil); err == nil || !strings.Contains(err.Error(), cfg.Nodes[0]) || !strings.Contains(err.Error(), "certificate is valid for") {
		t.Errorf("Run returned %v, want a certificate error that names the node", err)
	}
}

// TestRunWithGoClient checks a run through the Go client, which batches requests.
func TestRunWithGoClient(t *testing.T) {
	f := newFakeCluster(t, "")
	cfg := f.config("carts")
	cfg.UseGoClient, cfg.Connections = true, 32
	if r := runOnce(t, &cfg); !r.Proof.Holds() || r.Proof.AcceptedRetries == 0 {
		t.Errorf("got %+v, want a passing proof with retries", r.Proof)
	}
}

// TestValidateConfig checks that Validate rejects invalid configurations and accepts the default.
func TestValidateConfig(t *testing.T) {
	for name, change := range map[string]func(c *Config){
		"address":     func(c *Config) { c.Nodes = []string{"http://127.0.0.1:8400"} },
		"no port":     func(c *Config) { c.Nodes = []string{"localhost"} },
		"workload":    func(c *Config) { c.Workload = "none" },
		"arrivals":    func(c *Config) { c.Arrivals = "now and then" },
		"no rate":     func(c *Config) { c.Arrivals = Poisson },
		"rate":        func(c *Config) { c.Rate = 5 },
		"profile":     func(c *Config) { c.Workload = "opening" },
		"connections": func(c *Config) { c.Connections = 0 },
		"duration":    func(c *Config) { c.Duration = 0 },
		"timeout":     func(c *Config) { c.Timeout = time.Hour },
		"repeat":      func(c *Config) { c.RetryFraction = 2 },
		"no key":      func(c *Config) { c.UseIdempotencyKeys = false },
		"batch":       func(c *Config) { c.BatchSize = MaxBatch + 1 },
		"fates":       func(c *Config) { c.Workload, c.BatchSize = "mix", 2 },
		"both":        func(c *Config) { c.BatchSize, c.UseGoClient = 2, true },
		"stock":       func(c *Config) { c.Stock = -1 },
		"skus":        func(c *Config) { c.SKUs = maxSKUs + 1 },
	} {
		c := DefaultConfig()
		change(&c)
		if c.Validate() == nil {
			t.Errorf("%s: Validate accepted %+v, want an error", name, c)
		}
	}
	if c := DefaultConfig(); c.Validate() != nil {
		t.Errorf("Validate returned %v for the default configuration, want nil", c.Validate())
	}
}

// TestDefaultStockWithBatches checks that the sellout workload has one unit for every 100 reservations. The rate of
// an open loop counts reservations, whereas the assumed rate of a closed loop counts requests.
func TestDefaultStockWithBatches(t *testing.T) {
	sellout, err := findWorkload("sellout")
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		load      LoadConfig
		batchSize int
		want      int64
	}{
		"open loop":                {LoadConfig{Arrivals: Constant, Rate: 5000}, 1, 50},
		"open loop with batches":   {LoadConfig{Arrivals: Constant, Rate: 5000}, 20, 50},
		"closed loop":              {LoadConfig{Arrivals: ClosedLoop}, 1, 100},
		"closed loop with batches": {LoadConfig{Arrivals: ClosedLoop}, 20, 2000},
	} {
		r := &benchmarkRun{cfg: Config{LoadConfig: tt.load, BatchSize: tt.batchSize}, workload: sellout}
		r.cfg.Duration = time.Second
		r.applyDefaults()
		if r.initialUnitsPerSKU != tt.want {
			t.Errorf("%s: the default stock is %d, want %d", name, r.initialUnitsPerSKU, tt.want)
		}
	}
}
