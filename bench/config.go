package bench

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"stockade/router/client"
)

// These constants limit the settings of a run.
const (
	MaxConnections = 16_384
	MaxDuration    = 24 * time.Hour
	MaxRate        = 10_000_000 // requests per second
	MaxBatch       = 1_000      // the API's limit on the reservations in a batch

	maxCapacityDuration = time.Hour
)

// Arrivals is how the requests of a run are distributed in time.
type Arrivals string

const (
	// Poisson sends requests at random, independent times, as many buyers would.
	Poisson Arrivals = "poisson"
	// Constant makes requests at regular intervals.
	Constant Arrivals = "constant"
	// ClosedLoop makes each connection send its next request as soon as it has received the previous response.
	ClosedLoop Arrivals = "closed"
)

// Config configures a run. Run copies it. If Stock, SKUs, CartSize or BatchSize is 0, the workload's default
// applies.
type Config struct {
	Target
	Workload string
	LoadConfig

	Stock              int64   // The initial units of each SKU.
	SKUs               int     // The number of SKUs.
	CartSize           int     // The number of SKUs in each reservation.
	BatchSize          int     // The number of reservations per request. 1 disables batching.
	UseIdempotencyKeys bool    // Whether every request has an idempotency key.
	UseGoClient        bool    // Whether to use the Go client, which batches requests itself.
	RetryFraction      float64 // The fraction of reservations sent twice with the same key.
	Seed               uint64  // The seed of all random choices. If it is 0, Run chooses one.

	// The following fields apply only to the crowd workload in an open loop.
	Draw             time.Duration // The length of the draw that opens the sale, or 0 for no draw.
	CapacityDuration time.Duration // How long to measure the capacity after the drop, or 0 to omit that.
}

// Target is the cluster that is measured.
type Target struct {
	// Nodes lists the data ports to connect to, as HOST:PORT. If it is empty, the run uses all live nodes.
	Nodes []string
	// AdminURL is the URL of an admin port, through which the run creates its SKUs and reconciles their stock.
	AdminURL string
	TLS      *tls.Config // TLS configures all connections if AdminURL uses https. It may be nil.
	Token    string      // Token is the API token for all requests. It may be empty.

	fallbackNodes []string // Addresses of the cluster's fallback nodes, which Run moves here from Nodes.
	hasFixedNodes bool     // Whether Nodes has the caller's targets or routers, which clients must not bypass.
}

// LoadConfig specifies when requests are sent, and for how long.
type LoadConfig struct {
	Arrivals Arrivals
	// Rate is the number of reservations per second in an open loop. If the workload varies the rate, it is the
	// peak.
	Rate        float64
	Connections int           // This also limits the reserve requests in flight.
	Duration    time.Duration // The length of the measured phase.
	Warmup      time.Duration // The length of the unmeasured phase before it.
	Timeout     time.Duration // The timeout of a request, counted from when it is due.
	// MaxConnectionWait is how long a request may wait for an idle connection. If it is 0, Timeout applies.
	MaxConnectionWait time.Duration
}

// DefaultConfig returns the configuration for a cluster on the local machine.
func DefaultConfig() Config {
	return Config{
		Target:   Target{AdminURL: "http://127.0.0.1:8401"},
		Workload: "hot",
		LoadConfig: LoadConfig{
			Arrivals:    ClosedLoop,
			Connections: 64,
			Duration:    10 * time.Second,
			Warmup:      2 * time.Second,
			Timeout:     2 * time.Second,
		},
		UseIdempotencyKeys: true,
		RetryFraction:      0.01,
	}
}

// Validate checks the configuration.
func (c *Config) Validate() error {
	w, err := findWorkload(c.Workload)
	switch {
	case err != nil:
		return err
	case c.Arrivals != Poisson && c.Arrivals != Constant && c.Arrivals != ClosedLoop:
		return fmt.Errorf("invalid --arrivals %q: use %s, %s or %s", c.Arrivals, Poisson, Constant, ClosedLoop)
	case c.Arrivals != ClosedLoop && !(c.Rate > 0 && c.Rate <= MaxRate):
		return fmt.Errorf("an open loop requires a --rate greater than 0 and at most %d", MaxRate)
	case c.Arrivals == ClosedLoop && c.Rate != 0:
		return errors.New("--rate cannot be used with --arrivals closed, because a closed loop has no fixed rate")
	case c.Arrivals == ClosedLoop && w.rateProfile != nil:
		return fmt.Errorf("the %s workload varies the request rate: set its peak with --rate", w.Name)
	case c.Arrivals == ClosedLoop && c.UseGoClient && w.Name == CrowdWorkload:
		return errors.New("--client requires --rate in the crowd workload: set the calls per second that you expect at the peak")
	case c.SKUs != 0 && w.Name == CrowdWorkload:
		return errors.New("--skus cannot be used with the crowd workload, whose drop has one SKU")
	case c.Connections < 1 || c.Connections > MaxConnections:
		return fmt.Errorf("--connections must be from 1 to %d, got %d", MaxConnections, c.Connections)
	case c.Duration <= 0 || c.Warmup < 0 || c.Duration+c.Warmup > MaxDuration:
		return fmt.Errorf("--duration must be positive, --warmup must not be negative, and their sum must be at most %v", MaxDuration)
	case c.Timeout < time.Millisecond || c.Timeout > 30*time.Second:
		return errors.New("--timeout must be from 1ms to 30s")
	case c.MaxConnectionWait < 0 || c.MaxConnectionWait > c.Timeout:
		return errors.New("--patience must be from 0 to the value of --timeout")
	case !(c.RetryFraction >= 0 && c.RetryFraction <= 1):
		return errors.New("--repeat must be from 0 to 1")
	}
	for _, addr := range c.Nodes {
		if !isHostAndPort(addr) {
			return fmt.Errorf("invalid --target %q: expected the address of a data port, as HOST:PORT", addr)
		}
	}
	if err := c.validateRehearsal(); err != nil {
		return err
	}
	return c.validateSizes(w)
}

func isHostAndPort(addr string) bool {
	_, port, err := net.SplitHostPort(addr)
	if err != nil || strings.Contains(addr, "/") {
		return false
	}
	number, err := strconv.ParseUint(port, 10, 16)
	return err == nil && number > 0
}

func (c *Config) validateRehearsal() error {
	isRehearsal := c.Workload == CrowdWorkload && c.Arrivals != ClosedLoop
	switch {
	case c.Draw != 0 && !isRehearsal:
		return errors.New("--draw requires the crowd workload and --rate")
	case c.CapacityDuration != 0 && !isRehearsal:
		return errors.New("--capacity-duration requires the crowd workload and --rate")
	case c.Draw < 0 || c.Draw%time.Second != 0:
		return fmt.Errorf("--draw must be a positive number of whole seconds, such as 30s, got %v", c.Draw)
	case c.Draw > c.Duration:
		return fmt.Errorf("--draw %v is longer than --duration %v, so most buyers would never get their turn: raise --duration", c.Draw, c.Duration)
	case c.CapacityDuration < 0 || c.CapacityDuration > maxCapacityDuration:
		return fmt.Errorf("--capacity-duration must be from 0 to %v", maxCapacityDuration)
	}
	return nil
}

// urlScheme returns "http://" or "https://". The data ports use the same scheme as the admin port.
func (c *Config) urlScheme() string {
	scheme, _, _ := strings.Cut(c.AdminURL, "//")
	return scheme + "//"
}

// clientConfig returns the configuration of a Go client with default settings.
func (c *Config) clientConfig() client.Config {
	config := client.Config{TLS: c.TLS, Token: c.Token, FixedNodes: c.hasFixedNodes}
	for _, addr := range c.Nodes {
		config.Nodes = append(config.Nodes, c.urlScheme()+addr)
	}
	return config
}

func (c *Config) validateSizes(w *Workload) error {
	switch {
	case c.RetryFraction > 0 && !c.UseIdempotencyKeys:
		return errors.New("--repeat requires idempotency keys: use --repeat 0 with --keyed=false")
	case c.BatchSize < 0 || c.BatchSize > MaxBatch:
		return fmt.Errorf("--batch must be from 1 to %d, got %d", MaxBatch, c.BatchSize)
	case c.BatchSize > 1 && w.hasFollowUps:
		return fmt.Errorf("--batch cannot be used with the %s workload, which confirms and cancels individual reservations", w.Name)
	case c.BatchSize > 1 && c.UseGoClient:
		return errors.New("--batch cannot be used with --client, because the Go client batches requests automatically")
	case c.CartSize < 0 || c.CartSize > maxCartLines || c.CartSize > 0 && w.defaultCartSize == 0:
		return fmt.Errorf("--cart must be from 1 to %d, and applies only to the carts and catalogue workloads", maxCartLines)
	case c.Stock < 0 || c.Stock > maxUnitsPerSKU:
		return fmt.Errorf("--stock must be from 1 to %d", maxUnitsPerSKU)
	case c.SKUs < 0 || c.SKUs > maxSKUs:
		return fmt.Errorf("--skus must be from 1 to %d", maxSKUs)
	}
	return nil
}

// reservationTTL returns the TTL of all reservations that are not left to expire during the run. It outlasts the run, so
// that they can be counted at its end.
func (c *Config) reservationTTL() time.Duration {
	return c.Warmup + c.Duration + saleEndDelayAfterRun
}
