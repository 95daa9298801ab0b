package e2e

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// exportedSKU is the SKU that exportBuyers buy.
const exportedSKU = "exported"

// exportBuyers places orders of one unit, which the exporters must deliver.
type exportBuyers struct {
	shop *client.Client

	mu        sync.Mutex // guards confirmed during a sale
	confirmed []string   // the IDs of the acknowledged confirmations
}

func newExportBuyers(t *testing.T, node *proctest.Process) *exportBuyers {
	t.Helper()
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, node.Ops, "/v1/skus/"+exportedSKU, "", map[string]int{"on_hand": 100_000_000})
	shop, err := client.New(client.Config{Nodes: []string{node.HTTP}, Timeout: clitest.Timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { shop.Close() })
	return &exportBuyers{shop: shop}
}

// start places orders on a schedule. Each order is reserved and confirmed.
func (b *exportBuyers) start(t *testing.T, schedule loadSchedule) *loadRun {
	return startLoad(schedule, func(int) error {
		r, err := b.shop.Reserve(t.Context(), client.NewKey(), api.ReserveRequest{SKU: exportedSKU, Quantity: 1, BuyerID: "ann"})
		if err != nil {
			return err
		}
		if _, err := b.shop.Confirm(t.Context(), r.ID); err != nil {
			return err
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.confirmed = append(b.confirmed, r.ID)
		return nil
	})
}

// buy places a number of orders concurrently, and waits for them.
func (b *exportBuyers) buy(t *testing.T, orders int) {
	run := b.start(t, fromCallers(25, 0).limitedTo(orders))
	run.wait()
	run.expectNoFailures(t, "checkouts")
}

// startExporter runs the events command of a binary until the test ends.
func startExporter(t *testing.T, binary string, node *proctest.Process, flags ...string) *proctest.Process {
	t.Helper()
	p := &proctest.Process{ID: "exporter", Dir: t.TempDir(), Command: append([]string{binary, "events", "--target", node.HTTP}, flags...)}
	p.StartWithCleanup(t)
	return p
}

// compareSales returns an error unless the tables have a number of confirmed orders, and a number of sold units in both
// their lines and their movements.
func (p *postgres) compareSales(ctx context.Context, orders int, units int64) error {
	const query = `SELECT format('%s orders, %s units, %s sold',
		(SELECT count(*) FROM stockade_reservations WHERE status = 'confirmed'),
		(SELECT sum(quantity) FROM stockade_lines JOIN stockade_reservations ON id = reservation WHERE status = 'confirmed'),
		(SELECT sum(quantity) FROM stockade_movements WHERE type = 'sold'))`
	return p.compareText(ctx, query, fmt.Sprintf("%d orders, %d units, %[2]d sold", orders, units))
}

// compareText returns an error unless a query selects the wanted text.
func (p *postgres) compareText(ctx context.Context, query, want string) error {
	db, err := pgx.Connect(ctx, p.URL)
	if err != nil {
		return err
	}
	defer db.Close(ctx)
	var got string
	err = db.QueryRow(ctx, query).Scan(&got)
	if err == nil && got != want {
		return fmt.Errorf("the tables have %s, want %s", got, want)
	}
	return err
}
