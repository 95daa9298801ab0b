package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/pgtest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// postgres is a PostgreSQL server with the queries that the tests of the exporter need.
type postgres struct{ *pgtest.Server }

func startPostgres(t *testing.T) *postgres {
	t.Helper()
	return &postgres{pgtest.Start(t)}
}

// TestPostgresTablesMatchCluster sells units while the event sink, PostgreSQL and a node are killed. Afterward,
// every row in the tables must match the cluster.
func TestPostgresTablesMatchCluster(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	db, nodes := startPostgres(t), proctest.StartCluster(t)
	var targets []string
	for _, n := range nodes {
		targets = append(targets, n.HTTP)
	}
	startSink := func() *exec.Cmd {
		cmd := exec.Command(proctest.CurrentBinary(t), "events", "--to", db.URL, "--target", strings.Join(targets, ","))
		cmd.Stderr = os.Stderr
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		return cmd
	}
	sink, spare := startSink(), startSink() // One sink is active, and the other is a standby.
	defer func() { _, _ = spare.Process.Kill(), spare.Wait() }()

	const sku, units = "events-sale", 3000
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/"+sku, "", map[string]int{"on_hand": units})
	shop, err := client.New(client.Config{Nodes: targets, Timeout: clitest.Timeout})
	if err != nil {
		t.Fatal(err)
	}
	defer shop.Close()
	sold := make(chan string, units)
	selling := startLoad(fromCallers(30, 0).limitedTo(units), func(number int) error {
		sold <- placeOrder(t, shop, sku, number)
		return nil
	})
	defer selling.stop()
	var ids []string
	for len(ids) < units {
		ids = append(ids, <-sold)
		switch len(ids) {
		case units / 5:
			_, _ = sink.Process.Kill(), sink.Wait()
		case 2 * units / 5:
			db.Kill()
			db.Start(t)
		case 3 * units / 5:
			nodes[2].Kill(t)
		case 4 * units / 5:
			nodes[2].Start(t)
		}
	}
	apitest.MustCall(t, http.StatusOK, http.MethodPost, nodes[0].Ops, "/v1/skus/"+sku+"/restock", "events", map[string]int{"quantity": 7})

	want, shipped := make(map[string]string), 0
	for _, id := range ids {
		var r api.Reservation
		apitest.MustCall(t, http.StatusOK, http.MethodGet, nodes[0].HTTP, "/v1/reservations/"+id, "", nil).Decode(t, &r)
		want[id] = reservationJSON(&r)
		shipped += len(r.Shipped)
	}
	await.Eventually(t, "the tables equal the cluster", func() error { return db.compareTables(t.Context(), want, sku, int64(units+7-shipped)) })
}

// placeOrder creates a reservation and returns its ID. Depending on n, it confirms, ships, cancels or returns the
// reservation, or leaves it open.
func placeOrder(t *testing.T, shop *client.Client, sku string, n int) string {
	ctx := context.Background()
	r, err := shop.Reserve(ctx, client.NewKey(), api.ReserveRequest{SKU: sku, Quantity: 1, BuyerID: "b" + strconv.Itoa(n), Reference: "a\x00b"})
	if err != nil {
		t.Error(err)
		return ""
	}
	switch n % 4 {
	case 0:
		if _, err = shop.Confirm(ctx, r.ID); err == nil && n%8 == 0 {
			_, err = shop.Ship(ctx, "", r.ID)
		}
	case 1:
		_, err = shop.Cancel(ctx, r.ID)
	case 2:
		if _, err = shop.Confirm(ctx, r.ID); err == nil {
			_, err = shop.Return(ctx, client.NewKey(), r.ID)
		}
	}
	if err != nil {
		t.Error(err)
	}
	return r.ID
}

// reservationJSON returns a reservation as JSON, for comparison. It replaces NUL bytes in r.Reference, as the sink
// does.
func reservationJSON(r *api.Reservation) string {
	r.Reference = strings.ReplaceAll(r.Reference, "\x00", "\uFFFD")
	text, _ := json.Marshal(r)
	return string(text)
}

// compareTables returns an error unless the tables contain exactly the reservations in want, and the given on-hand
// level.
func (p *postgres) compareTables(ctx context.Context, want map[string]string, sku string, onHand int64) error {
	db, err := pgx.Connect(ctx, p.URL)
	if err != nil {
		return err
	}
	defer db.Close(ctx)
	var counted int64
	if err := db.QueryRow(ctx, `SELECT on_hand FROM stockade_skus WHERE sku = $1`, sku).Scan(&counted); err != nil || counted != onHand {
		return errors.Join(err, fmt.Errorf("the table has %d units on hand, want %d", counted, onHand))
	}
	// The stock movements must add up to the on-hand level, and to the units sold.
	var moved, sold int64
	if err := db.QueryRow(ctx, `SELECT coalesce(sum(quantity) FILTER (WHERE reservation IS NULL), 0),
		coalesce(sum(CASE type WHEN 'sold' THEN quantity WHEN 'returned' THEN -quantity END), 0) -
		(SELECT sum(quantity) FROM stockade_lines l JOIN stockade_reservations r ON r.id = l.reservation WHERE l.sku = $1 AND status = 'confirmed')
		FROM stockade_movements WHERE sku = $1`, sku).Scan(&moved, &sold); err != nil || moved != onHand || sold != 0 {
		return errors.Join(err, fmt.Errorf("the movements add up to %d units, want %d; they have %d more sold units than the reservations", moved, onHand, sold))
	}
	rows, err := db.Query(ctx, `SELECT r.id, status, buyer_id, reference, created_at, expires_at, ended_at, quantity, shipped, returned, unshipped
		FROM stockade_reservations r JOIN stockade_lines l ON l.reservation = r.id WHERE l.sku = $1`, sku)
	if err != nil {
		return err
	}
	defer rows.Close()
	seen := 0
	for rows.Next() {
		var r api.Reservation
		line := api.Line{SKU: sku}
		shipped, returned := line, line
		var created, expires time.Time
		var ended *time.Time
		var unshipped *int64
		if err := rows.Scan(&r.ID, &r.Status, &r.BuyerID, &r.Reference, &created, &expires, &ended, &line.Quantity, &shipped.Quantity, &returned.Quantity, &unshipped); err != nil {
			return err
		}
		r.Lines = []api.Line{line}
		r.CreatedAt = api.TimeOf(created)
		r.ExpiresAt = api.TimeOf(expires)
		if ended != nil {
			r.EndedAt = api.TimeOf(*ended)
		}
		if shipped.Quantity > 0 {
			r.Shipped = []api.Line{shipped}
		}
		if returned.Quantity > 0 {
			r.Returned = []api.Line{returned}
		}
		if unshipped != nil {
			r.Unshipped = []api.Line{}
			if *unshipped > 0 {
				r.Unshipped = append(r.Unshipped, api.Line{SKU: sku, Quantity: *unshipped})
			}
		}
		if has := reservationJSON(&r); has != want[r.ID] {
			return fmt.Errorf("the table has %s\nthe cluster has %s", has, want[r.ID])
		}
		seen++
	}
	if seen != len(want) {
		return fmt.Errorf("the table has %d rows, want %d", seen, len(want))
	}
	return rows.Err()
}

// TestEventsCommandPrintsEvents checks that "stockade events" prints events as lines of JSON.
func TestEventsCommandPrintsEvents(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	nodes := proctest.StartCluster(t)
	cmd := exec.Command(proctest.CurrentBinary(t), "events", "--ops-url", "http://"+nodes[1].Ops, "--after", "0")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	const sku = "events-shown"
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/"+sku, "", map[string]int{"on_hand": 1})
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, nodes[0].HTTP, "/v1/reservations", "", map[string]any{"sku": sku, "quantity": 1})
	var types []api.EventType
	for lines := json.NewDecoder(out); len(types) < 2; {
		var e api.Event
		if err := lines.Decode(&e); err != nil {
			t.Fatal(err)
		}
		if e.Data.SKU != nil && e.Data.SKU.SKU == sku || e.Data.Reservation != nil && e.Data.Reservation.Lines[0].SKU == sku {
			types = append(types, e.Type)
		}
	}
	slices.Sort(types) // The events can come from two shards, and can predate the command.
	if !strings.HasPrefix(string(types[0]), "reservation.") || !strings.HasPrefix(string(types[1]), "sku.") {
		t.Errorf("the command printed the event types %v, want one reservation event and one SKU event", types)
	}
}
