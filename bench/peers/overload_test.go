package peers

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
)

// measureOverload measures the throughput under ten times the load that the fastest build can serve. It starts
// all clusters first, so that the builds are measured close together, and in random order.
func (b *benchmark) measureOverload() {
	var clusters []*cluster
	for _, binary := range b.builds {
		clusters = append(clusters, b.startCluster(binary, 3, 1))
	}
	for _, c := range clusters {
		c.awaitStableLeaders()
	}
	peaks := make([]float64, len(clusters))
	for _, i := range rand.Perm(len(clusters)) {
		peaks[i] = clusters[i].acceptedPerSecond("--connections", "256", "--duration", measurementDuration.String())
	}
	overloaded := make([]float64, len(clusters))
	for _, i := range rand.Perm(len(clusters)) {
		overloaded[i] = clusters[i].acceptedPerSecond("--connections", "4096", "--duration", (3 * measurementDuration).String(),
			"--patience", "500ms", "--rate", fmt.Sprint(10*slices.Max(peaks)))
		clusters[i].kill() // Its background work must not slow down the next cluster.
	}
	for i, binary := range b.builds {
		b.record(atLeast(0.95), overloaded[i]/peaks[i], "%sthroughput at 10 times capacity ÷ peak throughput", binary.label)
		b.record(noTarget, overloaded[i], "%sreservations/s at 10 times capacity", binary.label)
	}
	for _, before := range overloaded[1:] {
		b.record(noTarget, overloaded[0]/before, "reservations/s at 10 times capacity ÷ before")
	}
}

// acceptedPerSecond runs stockade bench hot with further arguments. The load generator is the same for every build.
func (c *cluster) acceptedPerSecond(args ...string) float64 {
	common := []string{"bench", "hot", "--json", "--quiet", "--ops-url", c.StockadeAdminURLs[0], "--warmup", "1s", "--repeat", "0"}
	out, err := exec.CommandContext(c.Context(), c.builds[0].program, append(common, args...)...).Output()
	c.must(err)
	var sale struct{ Rates struct{ Accepted float64 } }
	c.must(json.Unmarshal(out, &sale))
	return sale.Rates.Accepted
}
