package e2e

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// membersLiveEnv sets the number of open reservations during the membership changes.
const membersLiveEnv = "MEMBERS_LIVE"

// TestMembersUnderLoad applies a steady load while the cluster activates all six shards, grows to five nodes,
// shrinks to three, replaces a node that lost its disk, and restarts all nodes. Every request must succeed. The
// test reports the duration of each change and its effect on clients. These times are meaningful only on an idle
// machine.
func TestMembersUnderLoad(t *testing.T) {
	live := int(numberFromEnvOrSkip(t, membersLiveEnv, "bench PART=members"))
	dir, network := t.TempDir(), clitest.RandomLoopbackPrefix()
	var all []*proctest.Process
	for _, n := range []string{"1", "2", "3", "4", "5"} {
		all = append(all, proctest.NewNode(dir, network, n))
	}
	for _, p := range all[:3] {
		p.StartWithCleanup(t)
	}
	proctest.StartAll(t, all[:3])
	t.Setenv("STOCKADE_OPS_URL", "http://"+all[0].Ops)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, all[0].Ops, "/v1/skus/failover", "", map[string]any{"on_hand": 100_000_000})
	reserveThousands(t, all[0], api.ReserveRequest{SKU: "failover", Quantity: 1, TTLSeconds: 3600}, live/1000)

	m := &membershipLoad{openLoop: newOpenLoop(t, all[:3], all[:3]), t: t}
	m.runPhase("nothing changes", func() { time.Sleep(failoverWindow) })
	m.runPhase("one shard becomes six", func() {
		if r := proctest.RunCommand(t, "cluster", "split", "--to", "6", "--yes"); r.ExitCode != clitest.ExitOK {
			t.Fatal(r.Stderr)
		}
		time.Sleep(failoverWindow)
	})
	m.runPhase("3 nodes become 5", func() {
		for _, p := range all[3:] {
			p.StartWithCleanup(t)
			p.WaitUntilReady(t)
		}
	})
	m.runPhase("5 nodes become 3", func() {
		for _, p := range all[3:] {
			m.runNodeCommand("remove", p.ID)
			p.Wait(t)
		}
	})
	m.runPhase("a node is replaced", func() {
		lost := all[2]
		lost.Kill(t)
		if err := os.RemoveAll(lost.DataDir()); err != nil {
			t.Fatal(err)
		}
		runCommandWithRetries(t, "cluster", "replace", lost.ID)
		lost.StartWithCleanup(t)
		lost.WaitUntilReady(t)
	})
	m.runPhase("all nodes are restarted", func() {
		for _, p := range all[:3] {
			m.runNodeCommand("drain", p.ID)
			p.Signal(t, syscall.SIGTERM)
			p.Wait(t)
			p.StartWithCleanup(t)
			p.WaitUntilReady(t)
			m.runNodeCommand("undrain", p.ID)
		}
	})
	sold := m.stop()
	if got := reconcileStock(t, all[0].Addresses, "failover"); int(got.Reserved) != len(sold)+live {
		t.Errorf("clients created %d reservations, want as many reserved units in %+v", len(sold)+live, got)
	}
	t.Log(m.formatTable(sold))
}

// reserveThousands sends the given number of batches with 1,000 reservations each.
func reserveThousands(t *testing.T, at *proctest.Process, single api.ReserveRequest, thousands int) {
	t.Helper()
	for range thousands {
		apitest.MustCall(t, http.StatusOK, http.MethodPost, at.HTTP, "/v1/reservations/batch", "", batchOfThousand(single))
	}
}

func batchOfThousand(single api.ReserveRequest) api.ReserveBatchRequest {
	return api.ReserveBatchRequest{Reservations: slices.Repeat([]api.ReserveBatchItem{{ReserveRequest: single}}, 1000)}
}

// membershipLoad is a steady load that is divided into phases, one for each change of the cluster.
type membershipLoad struct {
	*openLoop
	t      *testing.T
	phases []loadPhase
}

type loadPhase struct {
	name             string
	from, to         time.Duration
	failuresByStatus map[int]int
}

// runPhase calls change, waits until all replicas and leaders are in place, and records the phase.
func (m *membershipLoad) runPhase(name string, change func()) {
	p := loadPhase{name: name, from: time.Since(m.began), failuresByStatus: make(map[int]int)}
	before := m.failureCounts()
	change()
	await.Eventually(m.t, name+": done", func() error {
		var left api.Operations
		if err := getJSON(m.nodes[0].Ops, "/v1/cluster/operations", &left); err != nil {
			return err
		}
		var now api.Cluster
		if err := getJSON(m.nodes[0].Ops, "/v1/cluster", &now); err != nil {
			return err
		}
		if len(left.Operations) > 0 || now.FailureTolerance < 1 {
			return fmt.Errorf("the pending operations are %+v, and the cluster tolerates %d failures", left.Operations, now.FailureTolerance)
		}
		return nil
	})
	p.to = time.Since(m.began)
	for status, n := range m.failureCounts() {
		if n -= before[status]; n > 0 {
			p.failuresByStatus[status] = n
		}
	}
	m.phases = append(m.phases, p)
}

// failureCounts returns the number of failed attempts so far, by status.
func (m *membershipLoad) failureCounts() map[int]int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.failuresByStatus)
}

// runNodeCommand runs a "stockade cluster" command for a node, and waits until the change is complete.
func (m *membershipLoad) runNodeCommand(command, node string) {
	runCommandWithRetries(m.t, "cluster", command, node, "--wait", "--ops-url", "http://"+m.otherRunningNode(node).Ops)
}

// otherRunningNode returns a running node other than the named one.
func (m *membershipLoad) otherRunningNode(node string) *proctest.Process {
	return m.nodes[slices.IndexFunc(m.nodes, func(p *proctest.Process) bool { return p.ID != node && p.IsRunning() })]
}

func (m *membershipLoad) formatTable(sold []purchase) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d requests/s\n", failoverRate)
	fmt.Fprintf(&b, "%-24s %8s %14s %10s %10s  %s\n", "", "took, s", "worst second", "p99, s", "max, s", "retries by status")
	for _, p := range m.phases {
		took := latencies(startedBetween(sold, p.from, p.to))
		slices.Sort(took)
		worst := len(sold)
		for at := p.from; at+time.Second <= p.to; at += 100 * time.Millisecond {
			worst = min(worst, len(startedBetween(sold, at, at+time.Second)), len(endedBetween(sold, at, at+time.Second, func(purchase) bool { return true })))
		}
		fmt.Fprintf(&b, "%-24s %8.1f %14d %10.4f %10.4f  %v\n", p.name, (p.to - p.from).Seconds(), worst, took[len(took)*99/100], took[len(took)-1], p.failuresByStatus)
	}
	return b.String()
}
