package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"stockade/bench"
	"stockade/internal/testutil/clitest"
	"stockade/tests/harness/proctest"
)

const (
	soakPeakDuration = 15 * time.Second
	// soakOverloadFactor is the rate of a crowd, as a multiple of the cluster's capacity.
	soakOverloadFactor = 1.5
	// maxServedShare is the share of useful responses up to which a crowd counts as above capacity.
	maxServedShare = 0.9
	// minServedShare is the share below which a crowd does not count. A lower share from a load generator that kept up
	// means that the cluster has collapsed, and the test fails.
	minServedShare = 0.1
)

// crowdKind is the application through which a crowd reaches the cluster.
type crowdKind struct {
	name  string
	flags []string
	// capacity is the highest rate of useful responses so far. A single measurement would be too low if the machine was
	// busy then.
	capacity float64
}

// soakCrowds runs "stockade bench crowd" repeatedly.
type soakCrowds struct {
	cluster       *secureCluster
	kinds         []*crowdKind
	sent          int
	aboveCapacity int
}

// newSoakCrowds measures the capacity of the cluster.
func newSoakCrowds(t *testing.T, cluster *secureCluster) *soakCrowds {
	t.Helper()
	c := &soakCrowds{cluster: cluster}
	// The SKU is sold out for most of a peak, so the capacity is measured in that state.
	result, err := c.runBench(t, "--stock", "1", "--warmup", "1s", "--duration", "5s")
	if err != nil {
		t.Fatalf("measure the capacity: %v", err)
	}
	c.kinds = []*crowdKind{
		{name: "cold connections", capacity: result.Crowd.UsefulRate},
		{name: "Go clients", flags: []string{"--client"}, capacity: result.Crowd.UsefulRate},
	}
	return c
}

// send runs the crowd of a round, and waits until the command has verified the stock.
func (c *soakCrowds) send(t *testing.T, round int) {
	t.Helper()
	kind := c.kinds[round%len(c.kinds)]
	flags := []string{"--rate", fmt.Sprint(soakOverloadFactor * kind.capacity), "--duration", soakPeakDuration.String(), "--capacity-duration", "0"}
	c.sent++
	result, err := c.runBench(t, append(flags, kind.flags...)...)
	if err != nil {
		t.Errorf("crowd %d: %v", c.sent, err)
		return
	}
	offered, useful := result.Rates.Offered, result.Crowd.UsefulRate
	kind.capacity = max(kind.capacity, useful)
	share := useful / offered
	if minServedShare <= share && share <= maxServedShare {
		c.aboveCapacity++
	}
	t.Logf("crowd %d with %s: %.0f calls/s, %.0f useful responses/s, %d TLS handshakes",
		c.sent, kind.name, offered, useful, result.Crowd.Handshakes)
	c.expectConfirmations(t, result.Crowd)
	if result.Driver.Bottleneck != "" {
		t.Logf("the load generator limited this result: %s", result.Driver.Bottleneck)
	} else if share < minServedShare {
		t.Errorf("crowd %d had %.1f%% useful responses, want at least %.0f%%", c.sent, 100*share, 100*minServedShare)
	}
}

// expectConfirmations checks that the crowd's winners and the shoppers beside them have confirmed, without a failure.
func (c *soakCrowds) expectConfirmations(t *testing.T, crowd *bench.CrowdResult) {
	t.Helper()
	groups := map[string]bench.CallGroup{}
	for _, group := range crowd.Groups {
		groups[group.Operation] = group
	}
	for _, operation := range []string{"confirm", "shopper_confirm"} {
		group := groups[operation]
		t.Logf("crowd %d: %d of %d calls of %s succeeded", c.sent, group.Useful, group.Calls, operation)
		if group.Calls == 0 || group.Useful < group.Calls {
			t.Errorf("crowd %d: the calls of %s are %+v, want at least one, and only successes", c.sent, operation, group)
		}
	}
}

// runBench runs the crowd workload. It returns an error if the stock does not balance afterward. The test fails if the
// command leaves its data behind, because the growth of that data would hide a leak.
func (c *soakCrowds) runBench(t *testing.T, flags ...string) (result bench.Result, err error) {
	t.Helper()
	args := []string{
		"bench", "crowd", "--json", "--quiet", "--ops-url", "https://" + c.cluster.nodes[0].Ops,
		"--certs", filepath.Dir(c.cluster.caFile), "--token", c.cluster.staffToken,
	}
	out := proctest.RunCommand(t, append(args, flags...)...)
	failedOnlyVerdict := strings.Contains(out.Stderr, "the rehearsal's verdict is") // A crowd above the capacity is not ready.
	if out.ExitCode != clitest.ExitOK && !failedOnlyVerdict {
		return result, fmt.Errorf("stockade bench exited with code %d: %s", out.ExitCode, out.Stderr)
	}
	if err := json.Unmarshal([]byte(out.Stdout), &result); err != nil {
		return result, err
	}
	if cleanup := &result.Crowd.Cleanup; cleanup.FailureReason != "" {
		t.Error(cleanup.DescribeFailure())
	}
	return result, nil
}

// expectOverload checks that the run has tested overload. Some crowds may be served completely, because the capacity
// changes with the other work of the machine.
func (c *soakCrowds) expectOverload(t *testing.T) {
	t.Helper()
	if 2*c.aboveCapacity < c.sent {
		t.Errorf("%d of %d crowds had %.0f%% to %.0f%% useful responses, want at least half; run the soak on an idle machine",
			c.aboveCapacity, c.sent, 100*minServedShare, 100*maxServedShare)
	}
}
