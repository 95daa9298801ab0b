package e2e

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// TestDataFromFirstRelease goes on with what the released version has left: data directories, a backup, and what
// "cluster recover" saves of a directory. What that version has sold and forgotten is returned by totals; what is
// forgotten later has left a receipt.
func TestDataFromFirstRelease(t *testing.T) {
	old := firstRelease.binaryPath(t)
	t.Parallel()
	dir := t.TempDir()
	early, late := startSingleNode(t, dir, "early", old), startSingleNode(t, dir, "late", old)
	receipt, receiptNeighbor := sellOne(t, early)
	purged, neighbor := sellOne(t, late)
	early.stop(t)
	early.startVersion(t, "")
	finishUpgrade(t, early)
	apitest.ReserveOne(t, early.HTTP, "drop", "next") // receipts begin with the next entry of the shard

	waitForPurge(t, late, neighbor)
	held := apitest.ReserveOne(t, late.HTTP, "drop", "held").ID
	backup, recovered := filepath.Join(dir, "a.backup"), filepath.Join(dir, "b.backup")
	if out, err := exec.Command(old, "backup", "--to", backup, "--ops-url", "http://"+late.Ops).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	late.stop(t)
	runCommand(t, "cluster", "recover", filepath.Join(late.dataDir(), "n1"), "--to", recovered, "--give-up").Expect(t, clitest.ExitOK)
	late.startVersion(t, "")
	finishUpgrade(t, late)
	all := []*process{late}
	for _, file := range []string{backup, recovered} {
		p := startSingleNode(t, dir, "new "+filepath.Base(file), "")
		runCommand(t, "restore", file, "--ops-url", "http://"+p.Ops).Expect(t, clitest.ExitOK)
		all = append(all, p)
	}
	for _, p := range all {
		if again := apitest.ReserveOne(t, p.HTTP, "drop", "held").ID; again != held {
			t.Errorf("%s: the key had reservation %s, and has %s", p.id, held, again)
		}
		expectReturnStatus(t, p, purged, "", http.StatusNotFound)
		expectReturnStatus(t, p, purged, "one", http.StatusOK)
		expectReturnStatus(t, p, purged, "one", http.StatusOK)
		expectReturnStatus(t, p, purged, "more", http.StatusBadRequest)
	}
	waitForPurge(t, early, receiptNeighbor)
	if again := apitest.ReserveOne(t, early.HTTP, "drop", "sold").ID; again != receipt {
		t.Errorf("the order of reservation %s got another one: %s", receipt, again)
	}
	expectReturnStatus(t, early, receipt, "", http.StatusOK)
	expectReturnStatus(t, early, receipt, "more", http.StatusBadRequest)
	for _, p := range append(all, early) {
		if a := reconcileStock(t, p.addresses, "drop"); a.OnHand != 10 || a.Reserved != 1 || a.Committed != 0 {
			t.Errorf("%s: %+v", p.id, a)
		}
	}
}

// startSingleNode starts a cluster of one node that forgets as soon as it may.
func startSingleNode(t *testing.T, dir, id, program string) *process {
	t.Helper()
	host := clitest.LoopbackPrefix() + "1"
	p := &process{id: id, dir: filepath.Join(dir, id), program: program}
	p.args = []string{
		"dev", "--nodes", "1", "--shards", "1", "--retention", "1m", "--seed", "none", "--data-dir", p.dataDir(),
		"--http", host + ":8400", "--ops", host + ":8401", "--peer", host + ":8402",
	}
	p.startWithCleanup(t)
	p.waitUntilReady(t)
	return p
}

// sellOne sells a unit, and returns the id of its reservation, and of one that is not sold. Their records go together, with
// others that are made next.
func sellOne(t *testing.T, p *process) (sold, neighbor string) {
	t.Helper()
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, p.Ops, "/v1/skus/drop", "", map[string]any{"on_hand": 10})
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, p.Ops, "/v1/skus/pin", "", map[string]any{"on_hand": 1000})
	sold = apitest.ReserveOne(t, p.HTTP, "drop", "sold").ID
	apitest.MustCall(t, http.StatusOK, http.MethodPost, p.HTTP, "/v1/reservations/"+sold+"/confirm", "", nil)
	var next api.ReserveBatchRequest
	for range 256 {
		next.Reservations = append(next.Reservations, api.ReserveBatchItem{ReserveRequest: api.ReserveRequest{SKU: "pin", Quantity: 1, TTLSeconds: 1}})
	}
	var made api.BatchAnswer
	apitest.MustCall(t, http.StatusOK, http.MethodPost, p.HTTP, "/v1/reservations/batch", "", next).Decode(t, &made)
	return sold, made.Results[0].Reservation.ID
}

// waitForPurge waits until the record of a reservation that was not sold is gone.
func waitForPurge(t *testing.T, p *process, id string) {
	t.Helper()
	await.Eventually(t, "the retention is over", 3*clitest.Timeout, func() error {
		a, err := apitest.Call(http.MethodGet, p.HTTP, "/v1/reservations/"+id, "", nil)
		if err == nil && a.Status != http.StatusNotFound {
			err = fmt.Errorf("%d", a.Status)
		}
		return err
	})
}

// expectReturnStatus sends back one unit.
func expectReturnStatus(t *testing.T, p *process, id, key string, want int) {
	t.Helper()
	testCase := api.ReturnRequest{Lines: []api.Line{{SKU: "drop", Quantity: 1}}}
	apitest.MustCall(t, want, http.MethodPost, p.HTTP, "/v1/reservations/"+id+"/return", key, testCase)
}
