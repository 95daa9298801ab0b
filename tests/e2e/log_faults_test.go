package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestSalesSurviveLogFaults runs nodes, a router and an exporter whose logs are not read. The cluster must fail over, and
// each process must do its work and stop on request.
func TestSalesSurviveLogFaults(t *testing.T) {
	for _, fault := range []proctest.LogFault{proctest.StalledLog, proctest.ClosedLog} {
		t.Run(string(fault), func(t *testing.T) {
			t.Parallel()
			nodes := proctest.NewNodes(t.TempDir(), "--shards", "1")
			for _, p := range nodes {
				p.LogFault = fault
				p.StartWithCleanup(t)
			}
			proctest.StartAll(t, nodes)
			router := proctest.NewRouter(t, "router", "--join", nodes[0].Gossip)
			router.LogFault = fault
			router.StartWithCleanup(t)
			router.WaitUntilReady(t)
			events := filepath.Join(t.TempDir(), "events.jsonl")
			exporter := &proctest.Process{ID: "exporter", Dir: t.TempDir(), LogFault: fault, Command: []string{
				proctest.CurrentBinary(t), "events", "--target", router.HTTP, "--to", events, "--after", "oldest",
			}}
			exporter.StartWithCleanup(t)
			proctest.CreateSKU(t, router, "mug", 10)

			survivors := killOnlyLeader(t, nodes)
			resp, err := sendWithRetries([]*proctest.Process{router}, 0, clitest.Timeout, func(p *proctest.Process) (apitest.Response, error) {
				return apitest.Call(http.MethodPost, p.HTTP, "/v1/reservations", "order-1", map[string]any{"sku": "mug", "quantity": 1})
			})
			var reservation api.Reservation
			if err := decodeSuccess(resp, err, &reservation); err != nil {
				t.Fatalf("the reservation after the failover failed: %v", err)
			}
			await.Eventually(t, "the exporter has written the reservation", func() error {
				text, err := os.ReadFile(events)
				if err == nil && !strings.Contains(string(text), reservation.ID) {
					err = fmt.Errorf("the file contains %s", text)
				}
				return err
			})
			dropped := readMetrics(t, survivors[0].Ops).sum("stockade_log_records_dropped_total")
			if wantsDrops := fault == proctest.ClosedLog; wantsDrops != (dropped > 0) {
				t.Errorf("%s has dropped %v records, want drops only for a closed log", survivors[0].ID, dropped)
			}
			for _, p := range []*proctest.Process{exporter, router, survivors[0]} {
				p.Stop(t)
			}
		})
	}
}

// killOnlyLeader kills the leader of a cluster with one shard, and returns the other nodes.
func killOnlyLeader(t *testing.T, nodes []*proctest.Process) []*proctest.Process {
	t.Helper()
	var view api.Cluster
	await.Eventually(t, "the shard has a leader", func() error {
		err := getJSON(nodes[0].Ops, "/v1/cluster", &view)
		if err == nil && view.Shards[0].Leader == nil {
			err = errors.New("there is no leader")
		}
		return err
	})
	i := slices.IndexFunc(nodes, func(p *proctest.Process) bool { return p.ID == *view.Shards[0].Leader })
	nodes[i].Kill(t)
	return slices.Concat(nodes[:i], nodes[i+1:])
}

func TestDevSurvivesLogFaults(t *testing.T) {
	for _, fault := range []proctest.LogFault{proctest.StalledLog, proctest.ClosedLog} {
		t.Run(string(fault), func(t *testing.T) {
			t.Parallel()
			args := clitest.WithFreePortFlags("dev", "--nodes", "1", "--shards", "1", "--log-level", "info")
			dev := &proctest.Process{ID: "dev", Dir: t.TempDir(), Args: args, LogFault: fault}
			dev.StartWithCleanup(t)
			dev.WaitUntilReady(t)
			apitest.ReserveOne(t, dev.HTTP, "demo", "order-1")
			dev.Stop(t)
		})
	}
}

// TestFailedStartExitsDespiteLogFaults checks that a supervisor gets the exit code, even if nothing reads the error.
func TestFailedStartExitsDespiteLogFaults(t *testing.T) {
	t.Parallel()
	for _, fault := range []proctest.LogFault{proctest.StalledLog, proctest.ClosedLog} {
		node := &proctest.Process{ID: "node", Dir: t.TempDir(), Args: []string{"node"}, LogFault: fault}
		node.StartWithCleanup(t)
		if code := node.Wait(t); code != clitest.ExitError {
			t.Errorf("a node without a data directory and with a %s log exited with code %d, want %d", fault, code, clitest.ExitError)
		}
	}
}

// TestClosedOutputFailsCommands checks that no command drops its results, and that none complains about "| head".
func TestClosedOutputFailsCommands(t *testing.T) {
	t.Parallel()
	dev := proctest.StartDev(t, "--nodes", "1", "--shards", "1")
	for _, args := range [][]string{
		{"events", "--target", dev.HTTP, "--after", "oldest"},
		{"sku", "list", "--ops-url", "http://" + dev.Ops},
		{"backup", "--to", "-", "--ops-url", "http://" + dev.Ops},
	} {
		reader, writer, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		reader.Close()
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), proctest.CurrentBinary(t), args...)
		cmd.Stdout, cmd.Stderr = writer, &stderr
		if err := cmd.Run(); err == nil || stderr.Len() > 0 {
			t.Errorf("%s ended with %v and printed %q, want a failure without a message", args[0], err, &stderr)
		}
		writer.Close()
	}
}
