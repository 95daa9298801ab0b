package benchcmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"stockade/bench"
	"stockade/cmd/stockade/cli"
)

// These constants are the defaults of the crowd workload.
const (
	crowdWorkers        = 3000
	capacityConnections = 192
	crowdWarmup         = 5 * time.Second
)

var crowdHelp = fmt.Sprintf(`The crowd workload rehearses a product drop. Without --rate, it measures the
capacity over %d warm connections. With --rate, that many calls per second arrive
for --duration, through %d workers with cold connections (--connections) or
through %d Go clients (--client). Its default --warmup is %v.`, capacityConnections, crowdWorkers, bench.CrowdClients, crowdWarmup)

// configureCrowd applies the defaults of the crowd workload, and rejects the flags that it would ignore.
func configureCrowd(cmd *cobra.Command, cfg *bench.Config) error {
	isSet := cmd.Flags().Changed
	for _, flag := range []string{"batch", "cart", "keyed", "patience", "repeat", "timeout"} {
		if isSet(flag) {
			return cli.UsageErrorf(cmd, "--%s cannot be used with the crowd workload, whose calls and retries are fixed", flag)
		}
	}
	if cfg.UseGoClient && isSet("connections") {
		return cli.UsageErrorf(cmd, "--connections cannot be used with --client in the crowd workload, because the Go clients manage their own connections")
	}
	if !isSet("connections") {
		cfg.Connections = crowdWorkers
		if cfg.Arrivals == bench.ClosedLoop {
			cfg.Connections = capacityConnections
		}
	}
	if !isSet("warmup") {
		cfg.Warmup = crowdWarmup
	}
	cfg.RetryFraction = 0
	return nil
}
