package e2e

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestDataFromFirstRelease continues with data that the first release wrote: data directories, a backup, and the
// output of "cluster recover". A sale that the release had purged is returned against the SKU's totals. A sale that
// is purged after the upgrade leaves a receipt.
func TestDataFromFirstRelease(t *testing.T) {
	old := firstRelease.binaryPath(t)
	t.Parallel()
	dir := t.TempDir()
	early, late := proctest.StartSingleNode(t, dir, "early", old), proctest.StartSingleNode(t, dir, "late", old)
	receipt, receiptNeighbor := sellOne(t, early)
	purged, neighbor := sellOne(t, late)
	early.Stop(t)
	early.StartVersion(t, "")
	finishUpgrade(t, early)
	apitest.ReserveOne(t, early.HTTP, "drop", "next") // Receipts start with the next log entry of the shard.

	waitForPurge(t, late, neighbor)
	held := apitest.ReserveOne(t, late.HTTP, "drop", "held").ID
	backup, recovered := filepath.Join(dir, "a.backup"), filepath.Join(dir, "b.backup")
	if out, err := exec.Command(old, "backup", "--to", backup, "--ops-url", "http://"+late.Ops).CombinedOutput(); err != nil {
		t.Fatalf("the backup with the first release failed: %v: %s", err, out)
	}
	late.Stop(t)
	proctest.RunCommand(t, "cluster", "recover", filepath.Join(late.DataDir(), "n1"), "--to", recovered, "--give-up").ExpectCodeAndStderr(t, clitest.ExitOK)
	late.StartVersion(t, "")
	finishUpgrade(t, late)
	all := []*proctest.Process{late}
	for _, file := range []string{backup, recovered} {
		p := proctest.StartSingleNode(t, dir, "new "+filepath.Base(file), "")
		proctest.RunCommand(t, "restore", "--yes", file, "--ops-url", "http://"+p.Ops).ExpectCodeAndStderr(t, clitest.ExitOK)
		all = append(all, p)
	}
	for _, p := range all {
		if again := apitest.ReserveOne(t, p.HTTP, "drop", "held").ID; again != held {
			t.Errorf("%s: the key created reservation %s, but its retry returned %s", p.ID, held, again)
		}
		expectReturnStatus(t, p, purged, "", http.StatusNotFound)
		expectReturnStatus(t, p, purged, "one", http.StatusOK)
		expectReturnStatus(t, p, purged, "one", http.StatusOK)
		expectReturnStatus(t, p, purged, "more", http.StatusBadRequest)
	}
	waitForPurge(t, early, receiptNeighbor)
	if again := apitest.ReserveOne(t, early.HTTP, "drop", "sold").ID; again != receipt {
		t.Errorf("the key created reservation %s, but its retry returned %s", receipt, again)
	}
	expectReturnStatus(t, early, receipt, "", http.StatusOK)
	expectReturnStatus(t, early, receipt, "more", http.StatusBadRequest)
	for _, p := range append(all, early) {
		if a := reconcileStock(t, p.Addresses, "drop"); a.OnHand != 10 || a.Reserved != 1 || a.Committed != 0 {
			t.Errorf("%s: the stock is %+v, want 10 units on hand, 1 reserved and none committed", p.ID, a)
		}
	}
}

// sellOne confirms a reservation of one unit, and then fills its block of records with short reservations. It
// returns the IDs of the sale and of one short reservation, which are purged together.
func sellOne(t *testing.T, p *proctest.Process) (sold, neighbor string) {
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

// waitForPurge waits until the record of an unconfirmed reservation has been purged.
func waitForPurge(t *testing.T, p *proctest.Process, id string) {
	t.Helper()
	await.EventuallyWithin(t, "the reservation is purged", 3*clitest.Timeout, func() error {
		a, err := apitest.CallWith(apitest.PatientClient, http.MethodGet, p.HTTP, "/v1/reservations/"+id, "", nil)
		if err == nil && a.Status != http.StatusNotFound {
			err = fmt.Errorf("%d", a.Status)
		}
		return err
	})
}

// expectReturnStatus returns one unit of a reservation, and checks the status of the response.
func expectReturnStatus(t *testing.T, p *proctest.Process, id, key string, want int) {
	t.Helper()
	single := api.ReturnRequest{Lines: []api.Line{{SKU: "drop", Quantity: 1}}}
	apitest.MustCall(t, want, http.MethodPost, p.HTTP, "/v1/reservations/"+id+"/return", key, single)
}
