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
	capacityDuration    = 3 * time.Second
)

var crowdHelp = fmt.Sprintf(`The crowd workload rehearses a product drop, and ends with a verdict: whether the
drop would have worked, what failed, and what to try next. Set --rate to the calls
per second that you expect at the peak, and --stock to the units of the drop. The
calls go through %d workers with cold connections (--connections) or through
%d Go clients (--client). With --draw, buyers ask for their turn and reserve at it.
The default --warmup is %v.

After the drop, the rehearsal measures the capacity at full load, through the same
workers or clients. Without --rate, it measures only the capacity, over %d warm
connections. Each run removes its reservations, orders and SKUs, also after Ctrl-C.
Its events and its sales history remain, so use a staging cluster.`, crowdWorkers, bench.CrowdClients, crowdWarmup, capacityConnections)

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
	if !isSet("capacity-duration") && cfg.Arrivals != bench.ClosedLoop {
		cfg.CapacityDuration = capacityDuration
	}
	cfg.RetryFraction = 0
	return nil
}
