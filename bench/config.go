package bench

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"
)

// Limits of a run.
const (
	MaxConnections = 16_384
	MaxDuration    = 24 * time.Hour
	MaxRate        = 10_000_000 // requests a second
	MaxBatch       = 1_000      // what the API takes
)

// Arrivals is how the requests of a run are distributed in time.
type Arrivals string

const (
	// Poisson makes requests at random and independently, like many buyers.
	Poisson Arrivals = "poisson"
	// Constant makes requests at regular intervals.
	Constant Arrivals = "constant"
	// Closed makes each connection send its next request when the last is
	// answered.
	Closed Arrivals = "closed"
)

// Config configures a run. Run copies it.
type Config struct {
	Target
	Workload string
	Pace

	Stock  int64   // units of each SKU; 0: the workload's default
	SKUs   int     // 0: the workload's default
	Cart   int     // SKUs of a reservation; 0: the workload's default
	Batch  int     // reservations per request; 0: the workload's default; 1: no batches
	Keyed  bool    // every request has an idempotency key
	Client bool    // use the Go client, which makes batches itself
	Repeat float64 // share of reservations sent twice with the same key, 0 to 1
	Seed   uint64  // seed of all random choices; 0: a random one
}

// Target is the cluster that is measured.
type Target struct {
	Nodes []string    // addresses of data ports, HOST:PORT, for the connections; none: all nodes of the cluster
	Ops   string      // URL of an ops port, to create the SKUs and to audit them at the end
	TLS   *tls.Config // for https in Ops, which the data ports have too then; may be nil
	Token string      // bearer token for all of this; "": none

	fallback []string // Addresses of the cluster's fallback nodes, which Run moves here from Nodes.
}

// Pace says when requests are sent, and how long that goes on.
type Pace struct {
	Arrivals    Arrivals
	Rate        float64       // requests a second in an open loop; the peak if the workload's rate changes
	Connections int           // also the most requests in flight
	Duration    time.Duration // measured time
	Warmup      time.Duration // time before that
	Timeout     time.Duration // of a request, from when it is due
	Patience    time.Duration // how long a request may wait for a connection; 0: until its deadline
}

// Default is the configuration for a cluster on this machine.
func Default() Config {
	return Config{
		Target:   Target{Ops: "http://127.0.0.1:8401"},
		Workload: "hot",
		Pace:     Pace{Arrivals: Closed, Connections: 64, Duration: 10 * time.Second, Warmup: 2 * time.Second, Timeout: 2 * time.Second},
		Keyed:    true, Repeat: 0.01,
	}
}

// Validate checks the configuration.
func (c *Config) Validate() error {
	w, err := find(c.Workload)
	switch {
	case err != nil:
		return err
	case c.Arrivals != Poisson && c.Arrivals != Constant && c.Arrivals != Closed:
		return fmt.Errorf("invalid --arrivals %q: use %s, %s or %s", c.Arrivals, Poisson, Constant, Closed)
	case c.Arrivals != Closed && (c.Rate <= 0 || c.Rate > MaxRate):
		return fmt.Errorf("an open loop requires a --rate greater than 0 and at most %d", MaxRate)
	case c.Arrivals == Closed && c.Rate != 0:
		return errors.New("--rate cannot be used with --arrivals closed, because a closed loop has no fixed rate")
	case c.Arrivals == Closed && w.profile != nil:
		return fmt.Errorf("the %s workload varies the request rate: set its peak with --rate", w.Name)
	case c.Connections < 1 || c.Connections > MaxConnections:
		return fmt.Errorf("--connections must be from 1 to %d, got %d", MaxConnections, c.Connections)
	case c.Duration <= 0 || c.Warmup < 0 || c.Duration+c.Warmup > MaxDuration:
		return fmt.Errorf("--duration must be positive, --warmup must not be negative, and their sum must be at most %v", MaxDuration)
	case c.Timeout < time.Millisecond || c.Timeout > 30*time.Second:
		return errors.New("--timeout must be from 1ms to 30s")
	case c.Patience < 0 || c.Patience > c.Timeout:
		return errors.New("--patience must be from 0 to the value of --timeout")
	case c.Repeat < 0 || c.Repeat > 1:
		return errors.New("--repeat must be from 0 to 1")
	}
	for _, addr := range c.Nodes {
		if _, _, err := net.SplitHostPort(addr); err != nil || strings.Contains(addr, "/") {
			return fmt.Errorf("invalid --target %q: expected the address of a data port, as HOST:PORT", addr)
		}
	}
	return c.validateSizes(w)
}

// scheme begins the URLs of data ports.
func (c *Config) scheme() string {
	scheme, _, _ := strings.Cut(c.Ops, "//")
	return scheme + "//"
}

func (c *Config) validateSizes(w *Workload) error {
	switch {
	case c.Repeat > 0 && !c.Keyed:
		return errors.New("--repeat requires idempotency keys: use --repeat 0 with --keyed=false")
	case c.Batch < 0 || c.Batch > MaxBatch:
		return fmt.Errorf("--batch must be from 1 to %d, got %d", MaxBatch, c.Batch)
	case c.Batch > 1 && w.followed:
		return fmt.Errorf("--batch cannot be used with the %s workload, which confirms and cancels individual reservations", w.Name)
	case c.Batch > 1 && c.Client:
		return errors.New("--batch cannot be used with --client, because the Go client batches requests automatically")
	case c.Cart < 0 || c.Cart > maxCart || c.Cart > 0 && w.cart == 0:
		return fmt.Errorf("--cart must be from 1 to %d, and applies only to the carts and catalogue workloads", maxCart)
	case c.Stock < 0 || c.Stock > maxUnits:
		return fmt.Errorf("--stock must be from 1 to %d", maxUnits)
	case c.SKUs < 0 || c.SKUs > maxSKUs:
		return fmt.Errorf("--skus must be from 1 to %d", maxSKUs)
	}
	return nil
}
