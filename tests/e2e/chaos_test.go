package e2e

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testseed"
	"stockade/tests/harness/proctest"
)

const (
	defaultChaosMinutes = 0.5 // "make chaos" runs for longer.
	maxFaultPause       = 2 * time.Second

	// The name does not start with STOCKADE_, because a node takes such variables for its settings.
	chaosMinutesEnv = "CHAOS_MINUTES"
)

// TestChaos runs campaigns against real clusters, while any number of their processes are killed, paused or restarted
// at random, and while an impatient operator maintains them. Clients retry every request until its outcome is known. At
// the end, their responses must match the state of the cluster exactly.
func TestChaos(t *testing.T) {
	t.Parallel()
	seed, duration := chaosSettings(t)
	t.Run("faults on six shards", func(t *testing.T) {
		cluster := startTestCluster(t, sixShardLayout)
		c := &chaosTest{t: t, seed: seed, nodes: cluster.nodes, campaign: newCampaign(t, seed, cluster.nodes)}
		c.run(duration)
		c.verifyWithRecovery(cluster)
	})
	t.Run("maintenance with faults", func(t *testing.T) {
		m := startMaintenanceRun(t, seed, true)
		m.runRandomSteps(duration)
		m.finish()
		m.verifyWithRecovery(m.cluster)
	})
	// A kill may lose the newest response counts, which Raft does not replicate.
	t.Run("maintenance without kills", func(t *testing.T) {
		m := startMaintenanceRun(t, seed, false)
		m.sellOut()
		began := time.Now()
		m.runSteps(m.operator.knownTraps())
		m.runRandomSteps(duration - time.Since(began))
		m.expectCompleteHistory()
		m.finish()
		m.verify()
	})
}

// verifyWithRecovery calls verify, and repeats the checks on a new cluster that is recovered from the disks.
func (c *chaosTest) verifyWithRecovery(cluster *testCluster) {
	c.verify()
	if c.t.Failed() {
		return
	}
	c.campaign.nodes = recoverIntoNewCluster(c.t, cluster).nodes
	c.campaign.verify(c.healedAt)
}

// recoverIntoNewCluster kills a cluster, and restores the data of its disks into a new cluster of the same layout.
func recoverIntoNewCluster(t *testing.T, old *testCluster) *testCluster {
	t.Helper()
	for _, p := range old.processes() {
		p.Kill(t)
	}
	backup := filepath.Join(t.TempDir(), "recovered.backup")
	args := []string{"cluster", "recover", "--to", backup, "--give-up"}
	for _, node := range old.nodes {
		args = append(args, node.DataDir())
	}
	proctest.RunCommand(t, args...).ExpectCodeAndStderr(t, clitest.ExitOK)

	restored := startTestCluster(t, old.layout)
	restored.addNodes(t)
	restored.runCommand(t, "restore", "--yes", backup)
	restored.runCommand(t, "cluster", "resume-sales", "--allow", "missing-orders")
	restored.waitForPlacement(t, restored.activeShards)
	return restored
}

func chaosSettings(t *testing.T) (seed uint64, duration time.Duration) {
	t.Helper()
	seed = testseed.Seed(t, chaosMinutesEnv)
	minutes := numberFromEnv(t, chaosMinutesEnv, defaultChaosMinutes)
	return seed, time.Duration(minutes * float64(time.Minute))
}

// chaosTest is one run of a campaign with faults. A single goroutine injects the faults.
type chaosTest struct {
	t             *testing.T
	seed          uint64
	nodes         []*proctest.Process
	routers       []*proctest.Process // get the same faults as the nodes
	campaign      *campaign
	healedAt      []time.Time // when each fault ended
	shardProgress shardProgressTracker
}

// run starts the campaign, injects one fault after another for the given duration, and stops the campaign.
func (c *chaosTest) run(duration time.Duration) {
	c.campaign.start()
	r := rand.New(rand.NewPCG(c.seed, 0))
	faults := map[string]int{}
	var longest time.Duration
	for end := time.Now().Add(duration); time.Now().Before(end) && !c.t.Failed(); {
		_, _ = c.shardProgress.readApplied(c.nodes) // Commands that were applied earlier do not count as progress.
		faults[c.injectProcessFault(r)]++
		longest = max(longest, c.waitForProgress())
		time.Sleep(time.Duration(r.Int64N(int64(maxFaultPause))))
	}
	c.campaign.stop()
	c.t.Logf("%d completed calls; faults: %v; longest time from the end of a fault to progress in every shard: %v",
		c.campaign.completedCalls.Load(), faults, longest)
}

// injectProcessFault pauses, terminates or kills random processes, or breaks their logs. It brings them back, and returns the
// name of the fault.
func (c *chaosTest) injectProcessFault(r *rand.Rand) string {
	all := slices.Concat(c.nodes, c.routers)
	var victims []*proctest.Process
	for _, i := range r.Perm(len(all))[:1+r.IntN(len(all))] {
		victims = append(victims, all[i])
	}
	switch r.IntN(5) {
	case 0:
		c.signalAll(victims, syscall.SIGSTOP)
		time.Sleep(time.Duration(r.Int64N(int64(4 * time.Second))))
		c.signalAll(victims, syscall.SIGCONT)
		return "stopped " + strconv.Itoa(len(victims))
	case 1:
		c.signalAll(victims, syscall.SIGTERM)
		for _, p := range victims {
			if code := p.Wait(c.t); code != 0 {
				c.t.Errorf("%s exited with code %d after SIGTERM, want 0", p.ID, code)
			}
		}
		proctest.StartAll(c.t, victims)
		return "terminated " + strconv.Itoa(len(victims))
	case 2:
		fault := []proctest.LogFault{proctest.StalledLog, proctest.ClosedLog}[r.IntN(2)]
		// The checks of the audit log need the logs of the routers.
		victims = slices.DeleteFunc(victims, func(p *proctest.Process) bool { return slices.Contains(c.routers, p) })
		c.restartWithLogFault(victims, fault)
		time.Sleep(time.Duration(r.Int64N(int64(2 * time.Second))))
		c.restartWithLogFault(victims, "")
		return string(fault) + " the logs of " + strconv.Itoa(len(victims))
	default:
		for _, p := range victims {
			p.Kill(c.t)
		}
		time.Sleep(time.Duration(r.Int64N(int64(2 * time.Second))))
		proctest.StartAll(c.t, victims)
		return "killed " + strconv.Itoa(len(victims))
	}
}

// restartWithLogFault kills processes, and waits until they are ready again despite the fault.
func (c *chaosTest) restartWithLogFault(victims []*proctest.Process, fault proctest.LogFault) {
	for _, p := range victims {
		p.Kill(c.t)
		p.LogFault = fault
	}
	proctest.StartAll(c.t, victims)
}

func (c *chaosTest) signalAll(victims []*proctest.Process, s syscall.Signal) {
	for _, p := range victims {
		p.Signal(c.t, s)
	}
}

// waitForProgress waits until a call completes and every shard has applied commands, and returns how long that
// took. It fails the test if a process has exited.
func (c *chaosTest) waitForProgress() time.Duration {
	c.t.Helper()
	began := time.Now()
	c.healedAt = append(c.healedAt, began)
	before := c.campaign.completedCalls.Load()
	c.shardProgress.resetBaseline()
	await.Eventually(c.t, "operations succeed in every shard", func() error {
		for _, p := range slices.Concat(c.nodes, c.routers) {
			if !p.IsRunning() {
				c.t.Fatalf("%s exited unexpectedly:\n%s", p.ID, p.LogTail())
			}
		}
		err := c.shardProgress.checkProgress(c.nodes)
		if c.campaign.completedCalls.Load() == before {
			return errors.Join(errors.New("no operation has succeeded"), err)
		}
		return err
	})
	return time.Since(began)
}

// verify kills and restarts all nodes, and checks the clients' responses against the state of the cluster.
func (c *chaosTest) verify() {
	for _, p := range c.nodes {
		p.Kill(c.t)
	}
	proctest.StartAll(c.t, c.nodes)
	c.campaign.verify(c.healedAt)
}
