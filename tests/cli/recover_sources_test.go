package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"stockade/cmd/stockade/reentry/missing"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/datadirtest"
)

// TestRecoveryAndExporterAgree checks that the lists of a recovery and an exporter's file describe the same changes of two
// active shards.
func TestRecoveryAndExporterAgree(t *testing.T) {
	suite.Require(t, suite.Slow)
	dir, out := t.TempDir(), t.TempDir()
	last, recovered, events := filepath.Join(out, "last.backup"), filepath.Join(out, "new.backup"), filepath.Join(out, "events.jsonl")
	r := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1", "--seed", "none", "--data-dir", dir)...)
	t.Setenv("STOCKADE_OPS_URL", "http://"+r.addrs.Ops)
	runCLI(t, "sku", "put", "tee", "--on-hand", "100").ExpectCodeAndStderr(t, exitOK)
	runCLI(t, "cluster", "split", "--to", "2", "--yes").ExpectCodeAndStderr(t, exitOK)
	ctx, stopExporter := context.WithCancel(t.Context())
	exitCode := make(chan int)
	go func() {
		exitCode <- run(ctx, []string{"events", "--to", events, "--after", "oldest", "--target", "http://" + r.addrs.HTTP}, io.Discard, io.Discard)
	}()
	defer func() {
		stopExporter()
		<-exitCode
	}()

	const buyers = 16 // They all have the same home shard in one of 32,768 runs, which only weakens the test.
	post := func(addr, path string, body any) {
		apitest.MustCall(t, http.StatusOK, http.MethodPost, addr, path, strings.ReplaceAll(path, "/", "-"), body)
	}
	oneTee := []api.Line{{SKU: "tee", Quantity: 1}}
	sell := func(buyer int) (path string) {
		var order api.Reservation
		request := api.ReserveRequest{SKU: "tee", Quantity: 3, BuyerID: fmt.Sprint("buyer-", buyer), Reference: fmt.Sprint("order-", buyer)}
		apitest.MustCall(t, http.StatusCreated, http.MethodPost, r.addrs.HTTP, "/v1/reservations", request.Reference, request).Decode(t, &order)
		path = "/v1/reservations/" + order.ID
		post(r.addrs.HTTP, path+"/confirm", nil)
		return path
	}
	var orders []string
	for buyer := range buyers {
		if buyer == buyers/2 {
			post(r.addrs.HTTP, orders[0]+"/ship", nil)
			runCLI(t, "backup", last).ExpectCodeAndStderr(t, exitOK)
		}
		orders = append(orders, sell(buyer))
	}
	for _, order := range orders[1:] {
		post(r.addrs.HTTP, order+"/ship", api.ShipRequest{Lines: oneTee})
	}
	post(r.addrs.HTTP, orders[0]+"/return", api.ReturnRequest{Lines: oneTee, From: api.FromShipped, Disposition: api.DispositionWriteOff})
	post(r.addrs.HTTP, orders[buyers-1]+"/return", api.ReturnRequest{Lines: oneTee, From: api.FromUnshipped})
	post(r.addrs.Ops, "/v1/skus/tee/restock", api.RestockRequest{Quantity: 7})
	runCLI(t, "buyer", "erase", fmt.Sprint("buyer-", buyers-1), "--yes").ExpectCodeAndStderr(t, exitOK)
	const wantOnHand = 100 - 3 - (buyers - 1) + 7

	var exported *missing.Changes
	await.Eventually(t, "the exporter has all changes", func() (err error) {
		if exported, err = missing.Read(t.Context(), last, []string{events}, nil); err != nil {
			return err
		}
		hasLastReturn := slices.ContainsFunc(exported.Orders, func(o missing.Order) bool { return o.Lines[0].ReturnedUnshipped == 1 })
		isComplete := len(exported.Orders) == buyers && hasLastReturn && len(exported.Erasures) == 1 && len(exported.StockChanges) == 1
		if !isComplete || exported.Totals[0].OnHand != wantOnHand {
			return errors.New(describeChanges(exported))
		}
		return nil
	})
	if len(exported.Listed) != 1 || exported.Listed[0].Kind != missing.KindUnexplainedLoss {
		t.Errorf("the events list %+v, want only the write-off", exported.Listed)
	}
	r.stop(t, exitOK)

	// Without a snapshot, the hole leaves only an old state. The last backup replaces it, and the event history has the rest.
	node := filepath.Join(dir, "n1")
	segment := filepath.Join(node, "journal", "000001.log")
	content, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	datadirtest.FlipByte(t, segment, int64(strings.Index(string(content), "order-1")))
	snapshots, _ := filepath.Glob(filepath.Join(node, "shards", "*", "snapshots"))
	for _, path := range snapshots {
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
	}
	result := runCLI(t, "cluster", "recover", node, "--to", recovered, "--last-backup", last, "--give-up")
	result.ExpectCodeAndStderr(t, exitOK)
	next := fmt.Sprintf("stockade reenter %[1]s %[1]s.*.jsonl\n", recovered)
	if !strings.Contains(result.Stdout, "DAMAGE") || strings.Contains(result.Stdout, "NOT NEEDED") || !strings.HasSuffix(result.Stdout, next) {
		t.Errorf("the output is %s, want the damage, no advice to start the node, and the next command at its end", result.Stdout)
	}
	lists, _ := filepath.Glob(recovered + ".*.jsonl")
	for _, sources := range [][]string{lists, append(lists, events)} {
		listed, err := missing.Read(t.Context(), recovered, sources, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := describeChanges(listed), describeChanges(exported); got != want {
			t.Errorf("%v yield\n%s\nwant the same as the events alone:\n%s", sources, got, want)
		}
	}
}

// describeChanges returns the parts of a result that do not depend on the source, as sorted lines.
func describeChanges(c *missing.Changes) string {
	var lines []string
	for _, order := range c.Orders {
		order.Origin, order.ShippedAt, order.ReturnedAt = missing.Origin{}, 0, 0
		lines = append(lines, fmt.Sprintf("%+v", order))
	}
	for _, change := range c.StockChanges {
		change.Origin = missing.Origin{}
		lines = append(lines, fmt.Sprintf("%+v", change))
	}
	for _, erasure := range c.Erasures {
		lines = append(lines, "erase "+erasure.BuyerID)
	}
	for _, total := range c.Totals {
		lines = append(lines, fmt.Sprint(total.SKU, total.OnHand))
	}
	for _, listed := range c.Listed {
		lines = append(lines, listed.Description)
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
